using System.Diagnostics;
using Granary.Grains.KeyRanges.CrossRange;
using Granary.Grains.Usage;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Replication;
using Granary.Replication.Commits;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Views;

namespace Granary.Grains.KeyRanges.Batches;

/// <summary>
/// Evaluates writes to some ranges, appends them to the log and responds. It is used on one grain's scheduler, by the exclusive writer of
/// those ranges: a range's grain, or the holder of their latch.
/// </summary>
/// <remarks>
/// The grain awaits each commit before it starts another with the same keys, so a batch is evaluated on a state that contains all earlier
/// writes of its keys. Other batches may still invalidate it; the log then reports a conflict, and the batch is re-evaluated. No caller
/// gets a result from an evaluation that conflicted. A write outside the ranges fails with a <see cref="RetryException"/>.
/// </remarks>
internal sealed class BatchCommitter(
    long term, IReadOnlyList<RangeId> ranges, Replica replica, ICommitLog log, KeyRangeOptions options, KeyRangeMetrics metrics)
{
    // After this many conflicts a batch is retried one request at a time, which removes the dependencies among its own requests.
    private const int ConflictsBeforeSingles = 3;
    private const int MaxConflicts = 100;

    // A batch is closed after this much evaluation, so that expensive writes delay neither their batch's responses nor a latch for long.
    private readonly long _maxEvaluationTicks = options.Time.TimestampFrequency / 50;

    // Set after a batch was too large for the log. Its writes are retried one by one, so that only an oversized one fails.
    private bool _isSeekingOversized;

    /// <summary>Receives the cost of each evaluation.</summary>
    public RangeActivity? Activity { get; init; }

    /// <summary>Commits or fails writes from the start of the list, as many as fit into one batch. It never throws.</summary>
    /// <param name="writes">The writes, in order.</param>
    /// <param name="isAlone">Whether no other batch is in flight until this one ends. Only then is a conflict retried here.</param>
    public async Task<BatchResult> Commit(IReadOnlyList<PendingWrite> writes, bool isAlone)
    {
        var isSingle = isAlone && _isSeekingOversized;
        _isSeekingOversized = false;
        try
        {
            var result = await CommitPrefix(writes, isSingle ? 1 : writes.Count, retries: isAlone, evaluatesBulk: false);
            _isSeekingOversized = isSingle && result.Count < writes.Count;
            return result;
        }
        catch (EtcdException exception) when (exception.Error == EtcdError.RequestTooLarge)
        {
            if (isSingle)
            {
                writes[0].Fail(exception);
                return BatchResult.Unwritten(1);
            }

            _isSeekingOversized = true;
            return BatchResult.Unwritten(0);
        }
        catch (Exception exception)
        {
            foreach (var write in writes)
            {
                write.Fail(exception);
            }

            return BatchResult.Unwritten(writes.Count);
        }
    }

    /// <summary>
    /// Commits or fails a bulk deletion that was evaluated in the background. If its read set has changed, the result lists it for another
    /// evaluation. After its last optimistic attempt it is re-evaluated here instead, which blocks the ranges.
    /// </summary>
    public async Task<BatchResult> Commit(BulkDeletionWrite deletion)
    {
        var write = deletion.Write;
        var evaluation = deletion.Evaluation;
        try
        {
            // The sequencer checks that a lease still has the keys that it had in the deletion's own view.
            using (var now = replica.View())
            {
                if (!now.State.Ranges!.Contains(ranges) || !Covers(write, now))
                {
                    throw new RetryException(RetryReason.RangesChanged);
                }
            }

            IReadOnlyList<ActivityContext> traces = write.Trace == default ? [] : [write.Trace];
            if (evaluation.IsIdle || (!deletion.IsOutdated && await TryAppend(evaluation, deletion.View, traces)))
            {
                _ = Respond(write, Confirm(evaluation));
                return new BatchResult(1, evaluation.IsIdle ? null : evaluation, BulkDeletions: []);
            }

            metrics.Conflicts.Add(1);
            write.Attempts++;
            if (write.Attempts < BulkDeletionWrite.MaxAttempts)
            {
                return new BatchResult(1, Committed: null, BulkDeletions: [write]);
            }

            return await CommitPrefix([write], maxWrites: 1, retries: true, evaluatesBulk: true);
        }
        catch (Exception exception)
        {
            write.Fail(exception);
            return BatchResult.Unwritten(1);
        }
    }

    private async Task<BatchResult> CommitPrefix(IReadOnlyList<PendingWrite> writes, int maxWrites, bool retries, bool evaluatesBulk)
    {
        for (var conflicts = 0; conflicts < MaxConflicts; conflicts++)
        {
            using var view = replica.View();
            if (!view.State.Ranges!.Contains(ranges))
            {
                throw new RetryException(RetryReason.RangesChanged);
            }

            var evaluation = new BatchEvaluation(view, evaluatesBulk, options.MaxBatchChanges);
            var batch = Evaluate(evaluation, view, writes, conflicts < ConflictsBeforeSingles ? maxWrites : 1, conflicts);

            // A request that changed nothing may have read what this batch is about to write, so all responses wait for the commit.
            if (evaluation.IsIdle || await TryAppend(evaluation, view, batch.Traces))
            {
                metrics.Commit.Record(options.Time.GetElapsedTime(batch.EvaluatedAt).TotalSeconds);
                RespondAll(writes, batch, Confirm(evaluation));
                return new BatchResult(batch.Count, evaluation.IsIdle ? null : evaluation, batch.BulkDeletions);
            }

            metrics.Conflicts.Add(1);
            if (!retries)
            {
                return BatchResult.Unwritten(0);
            }
        }

        throw new EtcdException(EtcdError.Timeout);
    }

    private EvaluatedBatch Evaluate(
        BatchEvaluation evaluation, ReplicaView view, IReadOnlyList<PendingWrite> writes, int maxWrites, int conflicts)
    {
        List<ActivityContext> traces = [];
        List<PendingWrite> bulkDeletions = [];
        var count = 0;
        var start = options.Time.GetTimestamp();
        var now = start;
        while (count < maxWrites && now - start < _maxEvaluationTicks && !IsFull(evaluation))
        {
            var write = writes[count++];
            if (!Covers(write, view))
            {
                write.Skip(new RetryException(RetryReason.RangesChanged));
            }
            else if (conflicts > 0 && write.Origin is { } origin && log.IsFenced(origin))
            {
                write.Skip(new EtcdException(EtcdError.LeaderChanged));
            }
            else if (!write.TryEvaluate(evaluation))
            {
                bulkDeletions.Add(write);
            }
            else if (write.Trace != default)
            {
                traces.Add(write.Trace);
            }

            var before = now;
            now = options.Time.GetTimestamp();
            Activity?.Record(write.Request, now - before, now);
        }

        if (traces.Count > 0)
        {
            foreach (var write in writes.Take(count))
            {
                write.Span?.InBatch(count, conflicts);
            }
        }

        metrics.BatchRequests.Record(writes.Count);
        metrics.Evaluation.Record(options.Time.GetElapsedTime(start, now).TotalSeconds);
        return new EvaluatedBatch(count, traces, bulkDeletions, now);
    }

    private bool IsFull(BatchEvaluation evaluation) =>
        evaluation.ChangeCount >= options.MaxBatchChanges || evaluation.SupersededBytes >= options.MaxBatchBytes;

    private static void RespondAll(IReadOnlyList<PendingWrite> writes, EvaluatedBatch batch, Task confirmed)
    {
        for (var i = 0; i < batch.Count; i++)
        {
            if (!batch.BulkDeletions.Contains(writes[i]))
            {
                _ = Respond(writes[i], confirmed);
            }
        }
    }

    // A commit confirms leadership. A batch without one is a read, which is current if its term is confirmed afterwards.
    private async Task Confirm(BatchEvaluation evaluation)
    {
        if (evaluation.IsIdle)
        {
            await log.ConfirmLeadership(CancellationToken.None).ConfigureAwait(false);
            EtcdException.ThrowIf(log.Term == term ? null : EtcdError.LeaderChanged);
        }
    }

    // The write's caller waits for this, and the next batch does not.
    private static async Task Respond(PendingWrite write, Task confirmed)
    {
        try
        {
            await confirmed.ConfigureAwait(false);
            write.Respond();
        }
        catch (Exception exception)
        {
            write.Fail(exception);
        }
    }

    // Other requests name their keys, and were routed by them. A lease may have gained keys in other ranges since it was routed.
    private bool Covers(PendingWrite write, ReplicaView view) => write.Request is not LeaseRevokeRequest revoke || Covers(revoke, view);

    private bool Covers(LeaseRevokeRequest revoke, ReplicaView view)
    {
        var map = view.State.Ranges!;
        var ownsAllKeys = map.Count == 1 && ranges.Contains(map.IdAt(0));
        return ownsAllKeys || RangesTouched.OfLease(revoke.ID, view).All(position => ranges.Contains(map.IdAt(position)));
    }

    private async ValueTask<bool> TryAppend(BatchEvaluation evaluation, ReplicaView view, IReadOnlyList<ActivityContext> traces)
    {
        var batch = new CommitBatch(evaluation, new RecordIndex(view.State.AppliedIndex), new TermNumber(term), ranges, traces);
        return await log.Append(batch) == AppendOutcome.Committed;
    }

    private readonly record struct EvaluatedBatch(
        int Count, List<ActivityContext> Traces, List<PendingWrite> BulkDeletions, long EvaluatedAt);
}
