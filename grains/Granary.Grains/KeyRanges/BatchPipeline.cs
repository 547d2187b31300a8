using Google.Protobuf;
using Granary.Mvcc.Keys;
using Granary.Protos;

namespace Granary.Grains.KeyRanges;

/// <summary>
/// Keeps several batches of one range in flight, for a log whose commits mostly wait for the network. Only the range's grain uses it.
/// </summary>
/// <remarks>
/// Invariant: no two batches in flight name the same key. They are then as independent as the batches of different ranges, and the
/// sequencer checks the state that they share.
/// </remarks>
/// <param name="waiting">The writes that have left the queue and are in no batch. Writes that a batch did not commit return to it.</param>
/// <param name="committer">Commits the batches.</param>
/// <param name="maxBatchBytes">The size limit of a batch.</param>
/// <param name="whenCompleted">Called after each batch.</param>
internal sealed class BatchPipeline(List<PendingWrite> waiting, BatchCommitter committer, int maxBatchBytes, Action whenCompleted)
{
    private const int MaxBatches = 128;

    // The keys of all waiting writes are checked again after each batch.
    private const int MaxWaiting = 256;

    private readonly HashSet<ByteString> _keysInFlight = new(KeyComparer.Instance);
    private TaskCompletionSource? _drained;
    private int _batches;
    private long _bytes;

    // Set when a batch committed nothing. Its retry would be likely to conflict again while others are in flight.
    private bool _mustDrain;

    /// <summary>Whether the grain may take more writes from its queue.</summary>
    public bool HasCapacity => waiting.Count == 0
        ? !IsFull
        : _batches > 0 && !IsFull && waiting.Count < MaxWaiting && SizeOf(waiting) < maxBatchBytes / 8;

    private bool IsFull => _batches >= MaxBatches || _bytes >= 2L * maxBatchBytes;

    /// <summary>Completes when no batch is in flight.</summary>
    public Task Drain() => _batches == 0 ? Task.CompletedTask : (_drained ??= new(TaskCreationOptions.RunContinuationsAsynchronously)).Task;

    /// <summary>Starts a batch of the waiting writes that share no key with a batch in flight or with a blocked write.</summary>
    /// <returns>False if the waiting writes must be committed with nothing else in flight.</returns>
    public bool TryStart()
    {
        var keysOf = waiting.ConvertAll(static write => RequestKeys.Of(write.Request));
        if (_mustDrain
            || waiting.Exists(static write => write.Request is LeaseRevokeRequest)
            || keysOf.Exists(static keys => keys.Exists(static key => !key.Keys.IsSingleKey)))
        {
            _mustDrain = false;
            return false;
        }

        List<PendingWrite> batch = [], blocked = [];
        HashSet<ByteString> batchKeys = new(KeyComparer.Instance), blockedKeys = new(KeyComparer.Instance);
        foreach (var (write, keys) in waiting.Zip(keysOf))
        {
            var isBlocked = keys.Exists(key => _keysInFlight.Contains(key.Keys.Start) || blockedKeys.Contains(key.Keys.Start));
            (isBlocked ? blocked : batch).Add(write);
            (isBlocked ? blockedKeys : batchKeys).UnionWith(keys.Select(static key => key.Keys.Start));
        }

        if (batch.Count > 0)
        {
            waiting.Clear();
            waiting.AddRange(blocked);

            // Not awaited: it cannot fail, and Drain waits for it.
            _ = Commit(batch, batchKeys);
        }

        return true;
    }

    private static long SizeOf(List<PendingWrite> writes) => writes.Sum(static write => (long)write.SizeBytes);

    private async Task Commit(List<PendingWrite> batch, HashSet<ByteString> keys)
    {
        var bytes = SizeOf(batch);
        _keysInFlight.UnionWith(keys);
        (_batches, _bytes) = (_batches + 1, _bytes + bytes);

        // Always yields, because the grain's pump must not be re-entered.
        var processed = await committer.CommitOnce(batch)
            .ConfigureAwait(ConfigureAwaitOptions.ForceYielding | ConfigureAwaitOptions.ContinueOnCapturedContext);

        _keysInFlight.ExceptWith(keys);
        (_batches, _bytes) = (_batches - 1, _bytes - bytes);
        waiting.InsertRange(0, batch.Skip(processed));
        _mustDrain |= processed == 0;
        if (_batches == 0)
        {
            _drained?.SetResult();
            _drained = null;
        }

        whenCompleted();
    }
}
