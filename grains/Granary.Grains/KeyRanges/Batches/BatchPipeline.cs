using Google.Protobuf;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Replication.Commits;

namespace Granary.Grains.KeyRanges.Batches;

/// <summary>Forms the batches of one range from its queue, and tracks those in flight. Only the range's grain uses it.</summary>
/// <remarks>
/// <para>
/// Invariant: no two batches in flight name the same key. They are then as independent as the batches of different ranges, and the
/// sequencer checks the state that they share.
/// </para>
/// <para>
/// The depth is normally one: a batch runs alone, and its keys need no tracking. Batches overlap only while the log is pipelined, and only
/// if their writes name single keys.
/// </para>
/// </remarks>
/// <param name="queue">The range's queue.</param>
/// <param name="committer">Commits the batches.</param>
/// <param name="log">Determines whether batches may overlap.</param>
/// <param name="maxBatchBytes">The size limit of a batch.</param>
/// <param name="whenCompleted">Called after each batch, and never from within <see cref="TryStart"/>.</param>
internal sealed class BatchPipeline(
    WriteQueue queue, BatchCommitter committer, ICommitLog log, int maxBatchBytes, Action<BatchResult> whenCompleted)
{
    private const int MaxDepth = 128;

    // The keys of all waiting writes are checked again after each batch.
    private const int MaxWaiting = 256;

    // The writes that have left the queue and are in no batch. Writes that a batch did not commit return to it.
    private readonly List<PendingWrite> _waiting = [];
    private readonly HashSet<ByteString> _keysInFlight = new(KeyComparer.Instance);
    private TaskCompletionSource? _drained;
    private int _batches;
    private long _bytes;

    // Set from when a batch is known to need the range to itself until it has completed.
    private bool _isDepthOne;

    /// <summary>Whether it can take more writes. If not, a batch is in flight or can start.</summary>
    public bool HasCapacity
    {
        get
        {
            if (_isDepthOne || _batches >= MaxDepth || _bytes >= 2L * maxBatchBytes)
            {
                return false;
            }

            // Later writes may overtake a few that are blocked by a batch in flight.
            return _waiting.Count == 0 || (_batches > 0 && _waiting.Count < MaxWaiting && SizeOf(_waiting) < maxBatchBytes / 8);
        }
    }

    /// <summary>Whether no batch is in flight.</summary>
    public bool IsIdle => _batches == 0;

    /// <summary>Completes when no batch is in flight.</summary>
    public Task Drain()
    {
        if (IsIdle)
        {
            return Task.CompletedTask;
        }

        _drained ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        return _drained.Task;
    }

    /// <summary>Takes writes from the queue, if it has the capacity.</summary>
    public void Fill()
    {
        if (HasCapacity)
        {
            queue.TakeBatch(_waiting);
        }
    }

    /// <summary>Starts a batch of the writes that it has taken. Returns false if there are none, or all wait for other batches.</summary>
    public bool TryStart()
    {
        if (_waiting.Count == 0)
        {
            return false;
        }

        var keys = log.IsPipelined && !_isDepthOne ? SingleKeysOfWaiting() : null;
        _isDepthOne = keys is null;
        if (_isDepthOne && _batches > 0)
        {
            return false;
        }

        var batch = keys is null ? TakeAll() : TakeUnblocked(keys);
        if (batch.Writes.Count == 0)
        {
            return false;
        }

        // Not awaited: it cannot fail, and Drain waits for it.
        _ = Commit(batch, isAlone: _isDepthOne);
        return true;
    }

    private static long SizeOf(List<PendingWrite> writes) => writes.Sum(static write => (long)write.SizeBytes);

    // The keys of each waiting write; null if one of them names a key range, or revokes a lease.
    private List<List<ByteString>>? SingleKeysOfWaiting()
    {
        var all = new List<List<ByteString>>(_waiting.Count);
        foreach (var write in _waiting)
        {
            var named = RequestKeys.Of(write.Request);
            if (write.Request is LeaseRevokeRequest || named.Exists(static key => !key.Keys.IsSingleKey))
            {
                return null;
            }

            all.Add(named.ConvertAll(static key => key.Keys.Start));
        }

        return all;
    }

    private Batch TakeAll()
    {
        var batch = new Batch([.. _waiting], Keys: [], Bytes: 0);
        _waiting.Clear();
        return batch;
    }

    // Takes the writes that share no key with a batch in flight, or with an earlier write that is blocked.
    private Batch TakeUnblocked(List<List<ByteString>> keysOfWaiting)
    {
        List<PendingWrite> taken = [];
        List<ByteString> takenKeys = [];
        List<PendingWrite> blocked = [];
        var blockedKeys = new HashSet<ByteString>(KeyComparer.Instance);
        foreach (var (write, keys) in _waiting.Zip(keysOfWaiting))
        {
            if (_keysInFlight.Overlaps(keys) || blockedKeys.Overlaps(keys))
            {
                blocked.Add(write);
                blockedKeys.UnionWith(keys);
            }
            else
            {
                taken.Add(write);
                takenKeys.AddRange(keys);
            }
        }

        _waiting.Clear();
        _waiting.AddRange(blocked);
        return new Batch(taken, takenKeys, SizeOf(taken));
    }

    private async Task Commit(Batch batch, bool isAlone)
    {
        _keysInFlight.UnionWith(batch.Keys);
        _bytes += batch.Bytes;
        _batches++;

        // Always yields, because the grain's pump must not be re-entered.
        var result = await committer.Commit(batch.Writes, isAlone)
            .ConfigureAwait(ConfigureAwaitOptions.ForceYielding | ConfigureAwaitOptions.ContinueOnCapturedContext);

        _keysInFlight.ExceptWith(batch.Keys);
        _bytes -= batch.Bytes;
        _batches--;
        batch.Writes.RemoveRange(0, result.Count);
        _waiting.InsertRange(0, batch.Writes);
        if (result.Count == 0)
        {
            // Its retry would be likely to conflict again while others are in flight.
            _isDepthOne = true;
        }
        else if (isAlone)
        {
            _isDepthOne = false;
        }

        if (IsIdle)
        {
            _drained?.SetResult();
            _drained = null;
        }

        whenCompleted(result);
    }

    // The keys and bytes limit the batches that overlap with this one, so a batch that runs alone has none.
    private readonly record struct Batch(List<PendingWrite> Writes, IReadOnlyList<ByteString> Keys, long Bytes);
}
