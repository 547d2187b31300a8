using Google.Protobuf;
using Granary.Grains.KeyRanges.Batches;
using Granary.Grains.Stores;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Replication.Commits;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Views;

namespace Granary.Grains.KeyRanges.CrossRange;

/// <summary>
/// Executes writes to any set of ranges: it latches the ranges, evaluates the writes on a state that those cannot change, commits each at one revision and
/// releases the ranges. Only the keyspace grain uses it, on its scheduler.
/// </summary>
internal sealed class CrossRangeWrites
{
    private static readonly TimeSpan UsageRetryInterval = TimeSpan.FromMilliseconds(20);

    private readonly GrainId _grain;
    private readonly long _term;
    private readonly Replica _replica;
    private readonly ICommitLog _log;
    private readonly Func<RangeLatch> _newLatch;
    private readonly KeyRangeOptions _options;
    private readonly KeyRangeMetrics _metrics;
    private readonly CrossRangeQueue _queue;

    public CrossRangeWrites(GrainId grain, Replica replica, ICommitLog log, Func<RangeLatch> newLatch, KeyRangeOptions options, KeyRangeMetrics metrics)
    {
        _grain = grain;
        _term = KeyRangeGrainKey.Term(StoreGrainKey.WithoutStore(grain));
        _replica = replica;
        _log = log;
        _newLatch = newLatch;
        _options = options;
        _metrics = metrics;
        _queue = new CrossRangeQueue(options, Commit);
    }

    /// <summary>Executes a write. If its token is canceled before it has its ranges, it is never written.</summary>
    public async Task<IMessage> Execute(
        IMessage request, Caller caller, ResponseReservation? reservation, CancellationToken cancellationToken)
    {
        while (true)
        {
            cancellationToken.ThrowIfCancellationRequested();
            using var write = new PendingWrite(request, caller, request.CalculateSize(), _grain, _metrics, cancellationToken, reservation);
            using (var view = _replica.View())
            {
                _queue.Add(write, [.. PositionsOf([write], view).Select(view.State.Ranges!.IdAt)]);
            }

            try
            {
                return await write.Completion;
            }
            catch (RetryException retry) when (retry.Reason != RetryReason.NoMemory)
            {
                if (retry.Reason == RetryReason.UsagePending)
                {
                    await Task.Delay(UsageRetryInterval, _options.Time, cancellationToken);
                }
            }
        }
    }

    private static HashSet<int> PositionsOf(List<PendingWrite> writes, ReplicaView view)
    {
        var positions = new HashSet<int>();
        foreach (var write in writes)
        {
            RangesTouched.Add(write.Request, view, positions);
        }

        return positions;
    }

    private async Task Commit(List<PendingWrite> batch)
    {
        // The batch runs in the context of one of its requests, but its grain calls belong to none.
        RequestContext.Clear();
        try
        {
            await using var latch = _newLatch();
            await latch.Acquire(view => PositionsOf(batch, view), () => batch.TrueForAll(static write => write.Completion.IsCompleted));
            batch.RemoveAll(static write => !write.TryTake());
            var committer = CommitterOf(latch);
            while (batch.Count > 0)
            {
                var result = await committer.Commit(batch, isAlone: true);
                batch.RemoveRange(0, result.Count);
                foreach (var deletion in result.BulkDeletions)
                {
                    // Not awaited: it needs the latch that this batch holds, and reports any failure to its write.
                    _ = CommitBulkDeletion(deletion);
                }
            }
        }
        catch (Exception exception)
        {
            batch.ForEach(write => write.Fail(exception));
        }
    }

    // A bulk deletion is evaluated while the ranges keep running, and must still be valid once they are latched.
    private async Task CommitBulkDeletion(PendingWrite write)
    {
        try
        {
            BatchResult result;
            do
            {
                using var deletion = new BulkDeletionWrite(write, _replica.View(), _options.MaxBatchChanges);
                await deletion.Evaluate();
                await using var latch = _newLatch();
                await latch.Acquire(view => PositionsOf([write], view));
                using (var now = _replica.View())
                {
                    deletion.CheckOverlap(now);
                }

                result = await CommitterOf(latch).Commit(deletion);
            }
            while (result.BulkDeletions.Count > 0);
        }
        catch (Exception exception)
        {
            write.Fail(exception);
        }
    }

    private BatchCommitter CommitterOf(RangeLatch latch) => new(_term, latch.Ranges, _replica, _log, _options, _metrics);
}
