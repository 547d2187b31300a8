using Google.Protobuf;
using Granary.Grains.KeyRanges.Batches;
using Granary.Grains.Stores;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Keys;
using Granary.Replication.Commits;
using Granary.Storage.Replicas;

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

    public CrossRangeWrites(GrainId grain, Replica replica, ICommitLog log, Func<RangeLatch> newLatch, KeyRangeOptions options, KeyRangeMetrics metrics)
    {
        _grain = grain;
        _term = KeyRangeGrainKey.Term(StoreGrainKey.WithoutStore(grain));
        _replica = replica;
        _log = log;
        _newLatch = newLatch;
        _options = options;
        _metrics = metrics;
        Queue = new CrossRangeQueue(replica, options, Commit);
    }

    /// <summary>Orders these writes, and any other work that must not share their ranges.</summary>
    public CrossRangeQueue Queue { get; }

    /// <summary>Executes a write. If its token is canceled before it has its ranges, it is never written.</summary>
    public async Task<IMessage> Execute(
        IMessage request, Caller caller, ResponseReservation? reservation, CancellationToken cancellationToken)
    {
        while (true)
        {
            cancellationToken.ThrowIfCancellationRequested();
            using var write = new PendingWrite(request, caller, request.CalculateSize(), _grain, _metrics, cancellationToken, reservation);
            Queue.Add(write);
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

    private async Task Commit(List<PendingWrite> batch, RangeId[] ranges)
    {
        // The batch runs in the context of some request, but its grain calls belong to none.
        RequestContext.Clear();
        try
        {
            await using var latch = _newLatch();
            await latch.Acquire(ranges, abandoned: AllEnded(batch));
            batch.RemoveAll(static write => !write.TryTake());
            var committer = CommitterOf(ranges);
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

    // It never fails: the writes' callers observe their errors.
    private static async Task AllEnded(List<PendingWrite> writes) =>
        await Task.WhenAll(writes.Select(static Task (write) => write.Completion)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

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
                result = await Queue.RunAlone(view => RangesTouched.Of(write.Request, view), ranges => Commit(deletion, ranges));
            }
            while (result.BulkDeletions.Count > 0);
        }
        catch (Exception exception)
        {
            write.Fail(exception);
        }
    }

    private async Task<BatchResult> Commit(BulkDeletionWrite deletion, RangeId[] ranges)
    {
        await using var latch = _newLatch();
        await latch.Acquire(ranges, abandoned: null);
        using (var now = _replica.View())
        {
            deletion.CheckOverlap(now);
        }

        return await CommitterOf(ranges).Commit(deletion);
    }

    private BatchCommitter CommitterOf(RangeId[] ranges) => new(_term, ranges, _replica, _log, _options, _metrics);
}
