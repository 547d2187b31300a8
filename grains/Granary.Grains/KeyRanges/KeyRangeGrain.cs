using System.Diagnostics;
using System.Diagnostics.Metrics;
using Google.Protobuf;
using Granary.Grains.Hosting;
using Granary.Grains.Placement;
using Granary.Grains.Tracing;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Protos;
using Granary.Replication.Commits;
using Granary.Storage.Replicas;
using Orleans.Concurrency;
using Orleans.GrainDirectory;

namespace Granary.Grains.KeyRanges;

/// <summary>
/// Owns the writes of one range of the keyspace for one term of leadership. It takes the queued writes as a batch, evaluates them, appends
/// them to the log and responds. Only one batch is in flight at a time.
/// </summary>
[Reentrant, LeaderPlacement, GrainDirectory(HomeDirectory.OfTerms)]
internal sealed class KeyRangeGrain : Grain, IKeyRangeGrain
{
    // After this many conflicts a batch is retried one request at a time, which removes the dependencies among its own requests.
    private const int ConflictsBeforeSingles = 3;
    private const int MaxConflicts = 100;

    // The key-values of this many writes are being prefetched while one write is evaluated.
    private const int PrefetchedWrites = 4;

    private static readonly TimeSpan LongestBatch = TimeSpan.FromMinutes(10);

    // While a silo stops, its other grains may still have writes to make.
    private static readonly TimeSpan LastWrites = TimeSpan.FromSeconds(1);

    private readonly Replica _replica;
    private readonly ICommitLog _log;
    private readonly KeyRangeOptions _options;
    private readonly KeyRangeMetrics _metrics;
    private readonly LocalRangeWriter _writer;
    private readonly LatchQueue _latches;
    private readonly LargeDeletionQueue _large;
    private readonly List<PendingWrite> _batch = [];
    private Task _pump = Task.CompletedTask;
    private bool _isLeaving;
    private long _term;

    public KeyRangeGrain(
        IGrainContext context, RangeWriters writers, Replica replica, ICommitLog log, LatchTable latches, KeyRangeOptions options, KeyRangeMetrics metrics)
    {
        _replica = replica;
        _log = log;
        _options = options;
        _metrics = metrics;
        _writer = writers.Own(context.GrainId.Key.ToString()!);
        _latches = new LatchQueue(latches, options.LatchCheckInterval);
        _large = new LargeDeletionQueue(replica, options.MaxBatchChanges, PumpIfIdle);
    }

    public override Task OnActivateAsync(CancellationToken cancellationToken)
    {
        _term = KeyRangeGrainKey.Term(this.GetPrimaryKeyString());
        return Task.CompletedTask;
    }

    public override async Task OnDeactivateAsync(DeactivationReason reason, CancellationToken cancellationToken)
    {
        if (reason.ReasonCode == DeactivationReasonCode.ShuttingDown)
        {
            await Task.WhenAny(_pump, Task.Delay(LastWrites, CancellationToken.None));
        }

        _isLeaving = true;
        FailIfStopping(reason);
        _large.Stop();
        _latches.FailAll(new EtcdException(EtcdError.Stopped));

        try
        {
            // Let work in progress finish. A finished evaluation restarts the pump, but the pump starts no new evaluation.
            await _large.Evaluations;
            await _pump;
        }
        finally
        {
            FailIfStopping(reason);
            _writer.Detach();
        }
    }

    public ValueTask<PutResponse> Put(PutRequest request, Caller caller, CancellationToken cancellationToken) => _writer.Put(request, caller, cancellationToken);

    public ValueTask<DeleteRangeResponse?> DeleteRange(DeleteRangeRequest request, Caller caller, ResponseReservation? reservation, CancellationToken cancellationToken) =>
        _writer.DeleteRange(request, caller, reservation, cancellationToken);

    public ValueTask<TxnResponse?> Txn(TxnRequest request, Caller caller, ResponseReservation? reservation, CancellationToken cancellationToken) =>
        _writer.Txn(request, caller, reservation, cancellationToken);

    public ValueTask<LeaseGrantResponse> Grant(LeaseGrantRequest request, Caller caller, CancellationToken cancellationToken) =>
        _writer.Grant(request, caller, cancellationToken);

    public ValueTask<LeaseRevokeResponse> Revoke(LeaseRevokeRequest request, Caller caller, CancellationToken cancellationToken) =>
        _writer.Revoke(request, caller, cancellationToken);

    public ValueTask Wake()
    {
        // Attach only after a call has arrived. Only then is this activation certain to be notified of its deactivation.
        if (!_isLeaving)
        {
            _writer.Attach(QueuePump);
        }

        PumpIfIdle();
        return default;
    }

    public async ValueTask Latch(Guid latch, CancellationToken cancellationToken)
    {
        var granted = _latches.Enter(latch, cancellationToken);
        PumpIfIdle();
        await granted;
    }

    public ValueTask Release(Guid latch)
    {
        _latches.Release(latch);
        return default;
    }

    // Unless the silo is stopping, the next activation takes the queued writes.
    private void FailIfStopping(DeactivationReason reason)
    {
        if (reason.ReasonCode == DeactivationReasonCode.ShuttingDown)
        {
            _writer.Queue.FailAll(new EtcdException(EtcdError.Stopped));
        }
    }

    /// <summary>Wakes this activation from any thread, without a message. The caller's context does not flow to it.</summary>
    private void QueuePump() => GrainContext.Scheduler.QueueAction(PumpIfIdle);

    private void PumpIfIdle()
    {
        if (_pump.IsCompleted)
        {
            _pump = Pump();
        }
    }

    private async Task Pump()
    {
        try
        {
            await TakeAll();
        }
        catch (Exception exception)
        {
            // Fail the queued writes. The next write wakes the grain again.
            _writer.Queue.FailAll(exception);
        }
    }

    /// <summary>Processes all queued work.</summary>
    private async Task TakeAll()
    {
        while (true)
        {
            if (!_latches.IsEmpty)
            {
                await _latches.HoldStill();
                _large.NoteAll();
            }

            if (_large.TryTake(out var large))
            {
                await Finish(large);
            }

            if (_isLeaving)
            {
                if (_large.HasEvaluated)
                {
                    continue;
                }

                return;
            }

            _writer.Queue.TakeBatch(_batch);
            if (_batch.Count == 0)
            {
                if (!_large.HasEvaluated && _latches.IsEmpty && _writer.Queue.TryRest())
                {
                    return;
                }

                continue;
            }
            // The grain receives no calls while it has work, and must not be collected as idle.
            DelayDeactivation(LongestBatch);
            await RunAll();
        }
    }

    /// <summary>Processes all writes of the batch.</summary>
    private async Task RunAll()
    {
        var max = int.MaxValue;
        while (_batch.Count > 0)
        {
            try
            {
                _batch.RemoveRange(0, await Run(_batch, max, evaluatesLarge: false));
            }
            catch (EtcdException exception) when (exception.Error == EtcdError.RequestTooLarge && max > 1)
            {
                // Not every write is too large. Retry them one by one, so that only the oversized one fails.
                max = 1;
            }
            catch (EtcdException exception) when (exception.Error == EtcdError.RequestTooLarge)
            {
                _batch[0].Fail(exception);
                _batch.RemoveAt(0);
                max = int.MaxValue;
            }
            catch (Exception exception)
            {
                foreach (var write in _batch)
                {
                    write.Fail(exception);
                }

                _batch.Clear();
            }
        }
    }

    /// <summary>Evaluates and commits writes from the start of the list. Returns the number of writes processed.</summary>
    private async Task<int> Run(List<PendingWrite> batch, int maxWrites, bool evaluatesLarge)
    {
        for (var conflicts = 0; conflicts < MaxConflicts; conflicts++)
        {
            var start = Stopwatch.GetTimestamp();
            using var view = _replica.View();
            var evaluation = new BatchEvaluation(view, evaluatesLarge, _options.MaxBatchChanges);
            List<ActivityContext>? sampled = null;
            List<PendingWrite>? large = null;
            var max = conflicts < ConflictsBeforeSingles ? Math.Min(batch.Count, maxWrites) : 1;
            var (count, prefetched) = (0, 0);
            while (count < max && evaluation.ChangeCount < _options.MaxBatchChanges && evaluation.SupersededBytes < _options.MaxBatchBytes)
            {
                for (; prefetched < Math.Min(count + PrefetchedWrites, max); prefetched++)
                {
                    ReplacedVersions.Prefetch(view, batch[prefetched].Request);
                }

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

            var evaluated = Stopwatch.GetTimestamp();
            _metrics.BatchRequests.Record(batch.Count);
            _metrics.Evaluation.Record(Stopwatch.GetElapsedTime(start, evaluated).TotalSeconds);

            // A request that changed nothing may have read what this batch is about to write, so all responses wait for the commit.
            if (evaluation.IsIdle
                || await _log.Append(new CommitBatch(evaluation, view.State.AppliedIndex, _term, view.State.Ranges!.Version, null, sampled ?? [])) == AppendOutcome.Committed)
            {
                _metrics.Commit.Record(Stopwatch.GetElapsedTime(evaluated).TotalSeconds);
                _large.Note(evaluation);
                for (var i = 0; i < count; i++)
                {
                    if (large?.Contains(batch[i]) != true)
                    {
                        batch[i].Respond();
                    }
                }

                large?.ForEach(_large.Add);
                _large.Evaluate();
                return count;
            }

            _metrics.Refused.Add(1);
        }

        throw new EtcdException(EtcdError.Timeout);
    }

    /// <summary>Commits an evaluated large deletion between two batches, or re-evaluates it if they have changed its read set.</summary>
    private async Task Finish(LargeDeletion large)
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

                _metrics.Refused.Add(1);
                if (++write.Attempts < LargeDeletion.MaxAttempts)
                {
                    _large.Add(write);
                    _large.Evaluate();
                }
                else
                {
                    await Run([write], 1, evaluatesLarge: true);
                }
            }
            catch (Exception exception)
            {
                write.Fail(exception);
            }
        }
    }

    private async Task<bool> Append(LargeDeletion large)
    {
        var state = large.View.State;
        var batch = new CommitBatch(
            large.Evaluation, state.AppliedIndex, _term, state.Ranges!.Version, null, large.Write.Trace == default ? [] : [large.Write.Trace]);
        if (await _log.Append(batch) != AppendOutcome.Committed)
        {
            return false;
        }

        _large.Note(large.Evaluation);
        return true;
    }
}
