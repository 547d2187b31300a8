namespace Granary.Replication.Engines;

/// <summary>A size-bounded in-memory buffer of the leader's newest records, for its followers. One thread adds; any number may read.</summary>
/// <param name="lastIndex">The record before the first one that is added.</param>
public sealed class RecordTail(long lastIndex)
{
    private const long MaxBytes = 32 << 20;

    // Limits one response to a follower, which polls again immediately.
    private const long BytesPerRead = 4 << 20;

    private readonly Lock _gate = new();

    // The retained records start at _first. The slots before it are removed once they make up more than half of the list.
    private readonly List<byte[]?> _records = [];
    private int _first;
    private long _last = lastIndex;
    private long _bytes;
    private TaskCompletionSource _added = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Adds durable records after the existing ones.</summary>
    public void Add(long first, IReadOnlyList<byte[]> records)
    {
        TaskCompletionSource added;
        lock (_gate)
        {
            if (first != _last + 1)
            {
                throw new InvalidOperationException($"Record {first} does not directly follow record {_last}.");
            }

            _records.AddRange(records);
            _bytes += records.Sum(static record => (long)record.Length);
            _last += records.Count;
            while (_bytes > MaxBytes)
            {
                _bytes -= _records[_first]!.Length;
                _records[_first++] = null;
            }

            if (_first > _records.Count / 2)
            {
                _records.RemoveRange(0, _first);
                _first = 0;
            }

            added = _added;
            _added = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        }

        added.TrySetResult();
    }

    /// <summary>
    /// Returns some or all of the records after an index, and waits up to the timeout for the first. The result is empty if there is none, and null if the next
    /// record is no longer retained.
    /// </summary>
    public async ValueTask<byte[][]?> Read(long after, TimeSpan timeout, CancellationToken cancellationToken)
    {
        Task added;
        lock (_gate)
        {
            if (_last != after)
            {
                return After(after);
            }

            added = _added.Task;
        }

        await added.WaitAsync(timeout, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellationToken.ThrowIfCancellationRequested();
        lock (_gate)
        {
            return After(after);
        }
    }

    private byte[][]? After(long after)
    {
        var next = _records.Count - (_last - after);
        if (next < _first || after > _last)
        {
            return null;
        }

        var read = new List<byte[]>();
        var bytes = 0L;
        for (var i = (int)next; i < _records.Count && bytes < BytesPerRead; i++)
        {
            read.Add(_records[i]!);
            bytes += _records[i]!.Length;
        }

        return [.. read];
    }
}
