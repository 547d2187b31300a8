using System.Diagnostics;
using Granary.Grains.Usage;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Replication.Commits;
using Granary.Storage.Replicas;

namespace Granary.Grains.KeyRanges;

/// <summary>
/// Evaluates writes to some ranges, appends them to the log and responds. It is used on one grain's scheduler, by the exclusive writer of those ranges: a
/// range's grain, or the holder of their latch.
/// </summary>
/// <remarks>
/// The grain awaits each commit before it starts another with the same keys, so a batch is evaluated on a state that contains all earlier
/// writes of its keys. Other batches may still invalidate it; the log then reports a conflict, and the batch is re-evaluated. No caller
/// gets a result from an evaluation that conflicted. A write outside the ranges fails with a <see cref="RangeMovedException"/>.
/// </remarks>
internal sealed class BatchCommitter(long term, IReadOnlyList<RangeId> ranges, Replica replica, ICommitLog log, KeyRangeOptions options, KeyRangeMetrics metrics)
{
    // After this many conflicts a batch is retried one request at a time, which removes the dependencies among its own requests.
    private const int ConflictsBeforeSingles = 3;
    private const int MaxConflicts = 100;

    // A batch is closed after this much evaluation, so that expensive writes delay neither their batch's responses nor a latch for long.
    private readonly long _maxEvaluationTicks = options.Time.TimestampFrequency / 50;

    // 1 while the write that made a batch too large for the log is being sought.
    private int _maxWrites = int.MaxValue;

    /// <summary>Receives each deletion that is too large for a batch.</summary>
    public required Action<PendingWrite> OnLarge { get; init; }

    /// <summary>Receives each committed batch.</summary>
    public Action<BatchEvaluation>? OnCommitted { get; init; }

    /// <summary>Receives the cost of each evaluation.</summary>
    public RangeActivity? Activity { get; init; }

    /// <summary>Commits or fails writes from the start of the list, as many as fit into one batch, and removes them.</summary>
    public async Task CommitNext(List<PendingWrite> writes)
    {
        try
        {
            writes.RemoveRange(0, await CommitPrefix(writes, _maxWrites, evaluatesLarge: false));
        }
        catch (EtcdException exception) when (exception.Error == EtcdError.RequestTooLarge && _maxWrites > 1)
        {
            // Not every write is too large. Retry them one by one, so that only the oversized one fails.
            _maxWrites = 1;
        }
        catch (EtcdException exception) when (exception.Error == EtcdError.RequestTooLarge)
        {
            writes[0].Fail(exception);
            writes.RemoveAt(0);
            _maxWrites = int.MaxValue;
        }
        catch (Exception exception)
        {
            writes.ForEach(write => write.Fail(exception));
            writes.Clear();
        }

        _maxWrites = writes.Count == 0 ? int.MaxValue : _maxWrites;
    }

    /// <summary>Makes one attempt to commit writes from the start of the list. Several such calls may be in progress.</summary>
    /// <returns>The number of writes that were committed or failed; 0 if they need <see cref="CommitNext"/>.</returns>
    public async Task<int> CommitOnce(List<PendingWrite> writes)
    {
        try
        {
            return await CommitPrefix(writes, writes.Count, evaluatesLarge: false, retries: false);
        }
        catch (EtcdException exception) when (exception.Error == EtcdError.RequestTooLarge)
        {
            return 0;
        }
        catch (Exception exception)
        {
            writes.ForEach(write => write.Fail(exception));
            return writes.Count;
        }
    }

    /// <summary>
    /// Commits or fails a large deletion that was evaluated in the background. After its last optimistic attempt it is re-evaluated here, which blocks the ranges.
    /// </summary>
    /// <returns>False if its read set has changed, and it must be evaluated in the background again.</returns>
    public async Task<bool> TryCommit(BulkDeletionWrite large)
    {
        var write = large.Write;
        try
        {
            // The sequencer checks that a lease still has the keys that it had in the deletion's own view.
            using (var now = replica.View())
            {
                if (!now.State.Ranges!.Contains(ranges) || !Covers(write, now))
                {
                    throw new RangeMovedException();
                }
            }

            if (large.Evaluation.IsIdle || (!large.IsOutdated && await Append(large.Evaluation, large.View, write.Trace == default ? [] : [write.Trace])))
            {
                _ = Respond(write, Confirm(large.Evaluation));
                return true;
            }

            metrics.Conflicts.Add(1);
            if (++write.Attempts < BulkDeletionWrite.MaxAttempts)
            {
                return false;
            }

            await CommitPrefix([write], 1, evaluatesLarge: true);
        }
        catch (Exception exception)
        {
            write.Fail(exception);
        }

        return true;
    }

    /// <summary>Evaluates and commits writes from the start of the list. Returns the number of writes processed.</summary>
    private async Task<int> CommitPrefix(List<PendingWrite> batch, int maxWrites, bool evaluatesLarge, bool retries = true)
    {
        for (var conflicts = 0; conflicts < MaxConflicts; conflicts++)
        {
            var start = options.Time.GetTimestamp();
            using var view = replica.View();
            if (!view.State.Ranges!.Contains(ranges))
            {
                throw new RangeMovedException();
            }

            var evaluation = new BatchEvaluation(view, evaluatesLarge, options.MaxBatchChanges);
            List<ActivityContext>? sampled = null;
            List<PendingWrite>? large = null;
            var max = conflicts < ConflictsBeforeSingles ? Math.Min(batch.Count, maxWrites) : 1;
            var count = 0;
            var evaluated = start;
            while (count < max && evaluated - start < _maxEvaluationTicks
                && evaluation.ChangeCount < options.MaxBatchChanges && evaluation.SupersededBytes < options.MaxBatchBytes)
            {
                var write = batch[count++];
                if (!Covers(write, view))
                {
                    write.Skip(new RangeMovedException());
                }
                else if (conflicts > 0 && write.Origin is { } origin && log.IsFenced(origin))
                {
                    write.Skip(new EtcdException(EtcdError.LeaderChanged));
                }
                else if (!write.TryEvaluate(evaluation))
                {
                    (large ??= []).Add(write);
                }
                else if (write.Trace != default)
                {
                    (sampled ??= []).Add(write.Trace);
                }

                var before = evaluated;
                evaluated = options.Time.GetTimestamp();
                Activity?.Record(write.Request, evaluated - before, evaluated);
            }

            for (var i = 0; sampled is not null && i < count; i++)
            {
                batch[i].Span?.InBatch(count, conflicts);
            }

            metrics.BatchRequests.Record(batch.Count);
            metrics.Evaluation.Record(options.Time.GetElapsedTime(start, evaluated).TotalSeconds);

            // A request that changed nothing may have read what this batch is about to write, so all responses wait for the commit.
            if (evaluation.IsIdle || await Append(evaluation, view, sampled ?? []))
            {
                metrics.Commit.Record(options.Time.GetElapsedTime(evaluated).TotalSeconds);
                var confirmed = Confirm(evaluation);
                for (var i = 0; i < count; i++)
                {
                    if (large?.Contains(batch[i]) != true)
                    {
                        _ = Respond(batch[i], confirmed);
                    }
                }

                large?.ForEach(OnLarge);
                return count;
            }

            metrics.Conflicts.Add(1);
            if (!retries)
            {
                return 0;
            }
        }

        throw new EtcdException(EtcdError.Timeout);
    }

    // A commit proves leadership. A batch without one is a read, which is current if its term is confirmed afterwards.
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

    // Other requests name their keys, and were routed by them. A lease may have gained keys in other ranges since its revocation was routed.
    private bool Covers(PendingWrite write, ReplicaView view) =>
        write.Request is not LeaseRevokeRequest revoke
        || (view.State.Ranges is { Count: 1 } sole && ranges.Contains(sole.IdAt(0)))
        || RangesTouched.OfLease(revoke.ID, view).All(position => ranges.Contains(view.State.Ranges!.IdAt(position)));

    private async ValueTask<bool> Append(BatchEvaluation evaluation, ReplicaView view, IReadOnlyList<ActivityContext> sampled)
    {
        if (await log.Append(new CommitBatch(evaluation, view.State.AppliedIndex, term, ranges, sampled)) != AppendOutcome.Committed)
        {
            return false;
        }

        OnCommitted?.Invoke(evaluation);
        return true;
    }
}
