using System.Diagnostics;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Replication.Commits;
using Granary.Storage.Replicas;

namespace Granary.Grains.KeyRanges;

/// <summary>
/// Evaluates the writes of one range, appends them to the log and responds. Only the range's grain uses it, on its scheduler.
/// </summary>
/// <remarks>
/// The grain awaits each commit before it starts the next, so a batch is evaluated on a state that contains all earlier writes of its
/// range. Other ranges may still invalidate it; the log then reports a conflict, and the batch is re-evaluated. No caller gets a result
/// from an evaluation that conflicted. Every committed batch is reported to the large deletions, whose read sets it may have changed.
/// </remarks>
internal sealed class BatchCommitter(
    long term, Replica replica, ICommitLog log, LargeDeletionQueue largeDeletions, KeyRangeOptions options, KeyRangeMetrics metrics)
{
    // After this many conflicts a batch is retried one request at a time, which removes the dependencies among its own requests.
    private const int ConflictsBeforeSingles = 3;
    private const int MaxConflicts = 100;

    /// <summary>Commits or fails every write of a batch, and leaves the list empty. Large deletions go to their own queue instead.</summary>
    public async Task Commit(List<PendingWrite> batch)
    {
        var max = int.MaxValue;
        while (batch.Count > 0)
        {
            try
            {
                batch.RemoveRange(0, await CommitPrefix(batch, max, evaluatesLarge: false));
            }
            catch (EtcdException exception) when (exception.Error == EtcdError.RequestTooLarge && max > 1)
            {
                // Not every write is too large. Retry them one by one, so that only the oversized one fails.
                max = 1;
            }
            catch (EtcdException exception) when (exception.Error == EtcdError.RequestTooLarge)
            {
                batch[0].Fail(exception);
                batch.RemoveAt(0);
                max = int.MaxValue;
            }
            catch (Exception exception)
            {
                foreach (var write in batch)
                {
                    write.Fail(exception);
                }

                batch.Clear();
            }
        }
    }

    /// <summary>Commits an evaluated large deletion between two batches, or re-evaluates it if they have changed its read set.</summary>
    public async Task Commit(LargeDeletion large)
    {
        var write = large.Write;
        using (large)
        {
            try
            {
                if (large.Evaluation.IsIdle || (!large.IsOutdated && await Append(large)))
                {
                    write.Respond();
                    return;
                }

                metrics.Conflicts.Add(1);
                if (++write.Attempts < LargeDeletion.MaxAttempts)
                {
                    largeDeletions.Add(write);
                    largeDeletions.Evaluate();
                }
                else
                {
                    await CommitPrefix([write], 1, evaluatesLarge: true);
                }
            }
            catch (Exception exception)
            {
                write.Fail(exception);
            }
        }
    }

    /// <summary>Evaluates and commits writes from the start of the list. Returns the number of writes processed.</summary>
    private async Task<int> CommitPrefix(List<PendingWrite> batch, int maxWrites, bool evaluatesLarge)
    {
        for (var conflicts = 0; conflicts < MaxConflicts; conflicts++)
        {
            var start = Stopwatch.GetTimestamp();
            using var view = replica.View();
            var evaluation = new BatchEvaluation(view, evaluatesLarge, options.MaxBatchChanges);
            List<ActivityContext>? sampled = null;
            List<PendingWrite>? large = null;
            var max = conflicts < ConflictsBeforeSingles ? Math.Min(batch.Count, maxWrites) : 1;
            var count = 0;
            while (count < max && evaluation.ChangeCount < options.MaxBatchChanges && evaluation.SupersededBytes < options.MaxBatchBytes)
            {
                var write = batch[count++];
                if (!write.TryEvaluate(evaluation))
                {
                    (large ??= []).Add(write);
                }
                else if (write.Trace != default)
                {
                    (sampled ??= []).Add(write.Trace);
                }
            }

            for (var i = 0; sampled is not null && i < count; i++)
            {
                batch[i].Span?.InBatch(count, conflicts);
            }

            var evaluated = Stopwatch.GetTimestamp();
            metrics.BatchRequests.Record(batch.Count);
            metrics.Evaluation.Record(Stopwatch.GetElapsedTime(start, evaluated).TotalSeconds);

            // A request that changed nothing may have read what this batch is about to write, so all responses wait for the commit.
            if (evaluation.IsIdle
                || await log.Append(new CommitBatch(evaluation, view.State.AppliedIndex, term, view.State.Ranges!.Version, null, sampled ?? [])) == AppendOutcome.Committed)
            {
                metrics.Commit.Record(Stopwatch.GetElapsedTime(evaluated).TotalSeconds);
                largeDeletions.CheckOverlap(evaluation);
                for (var i = 0; i < count; i++)
                {
                    if (large?.Contains(batch[i]) != true)
                    {
                        batch[i].Respond();
                    }
                }

                large?.ForEach(largeDeletions.Add);
                largeDeletions.Evaluate();
                return count;
            }

            metrics.Conflicts.Add(1);
        }

        throw new EtcdException(EtcdError.Timeout);
    }

    private async Task<bool> Append(LargeDeletion large)
    {
        var state = large.View.State;
        var batch = new CommitBatch(
            large.Evaluation, state.AppliedIndex, term, state.Ranges!.Version, null, large.Write.Trace == default ? [] : [large.Write.Trace]);
        if (await log.Append(batch) != AppendOutcome.Committed)
        {
            return false;
        }

        largeDeletions.CheckOverlap(large.Evaluation);
        return true;
    }
}
