using Granary.Grains.Placement;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Replication.Commits;
using Granary.Storage.Replicas;
using Orleans.Concurrency;
using Orleans.GrainDirectory;

namespace Granary.Grains.KeyRanges;

/// <summary>
/// Owns the writes of one range of the keyspace for one term of leadership, and schedules the work on them: latches, large deletions and
/// batches of queued writes.
/// </summary>
/// <remarks>
/// The grain is reentrant, but only its pump commits, and at most one pump runs. One batch is in flight at a time, unless the log is
/// pipelined (<see cref="BatchPipeline"/>). A latch is granted only when none is.
/// Every write, local or forwarded, reaches the pump through the queue of the <see cref="LocalRangeWriter"/>.
/// The range's bounds never change. A split or a merge latches it and retires it; the grain then passes its writes on, and deactivates.
/// </remarks>
[Reentrant, LeaderPlacement, GrainDirectory(KeyedGrainDirectory.OfTerms)]
internal sealed class KeyRangeGrain : Grain, IKeyRangeGrain
{
    private static readonly TimeSpan MaxBatchDuration = TimeSpan.FromMinutes(10);

    // While a silo stops, its other grains may still have writes to make.
    private static readonly TimeSpan ShutdownGracePeriod = TimeSpan.FromSeconds(1);

    // Calls that were routed by the old map still arrive for a moment, and each would activate a retired range's grain again.
    private static readonly TimeSpan RetirementDelay = TimeSpan.FromSeconds(2);

    private readonly string _key;
    private readonly Replica _replica;
    private readonly RangeWriters _writers;
    private readonly LocalRangeWriter _writer;
    private readonly LatchQueue _latches;
    private readonly BulkDeletionQueue _large;
    private readonly BatchCommitter _committer;
    private readonly BatchPipeline _pipeline;
    private readonly ICommitLog _log;
    private readonly List<PendingWrite> _batch = [];
    private Task _pump = Task.CompletedTask;
    private bool _isDeactivating;

    // The last map that was checked for this range, and the timer that runs once the range is gone from it.
    private RangeMap? _checkedMap;
    private IGrainTimer? _retirement;

    public KeyRangeGrain(
        IGrainContext context, RangeWriters writers, Replica replica, ICommitLog log, LatchTable latches, KeyRangeOptions options, KeyRangeMetrics metrics)
    {
        _key = context.GrainId.Key.ToString()!;
        _replica = replica;
        _log = log;
        _writers = writers;
        _writer = writers.Own(_key);
        _latches = new LatchQueue(latches, options.LatchCheckInterval);
        _large = new BulkDeletionQueue(replica, options.MaxBatchChanges, PumpIfIdle);
        _committer = new BatchCommitter(KeyRangeGrainKey.Term(_key), [KeyRangeGrainKey.Range(_key)], replica, log, options, metrics)
        {
            OnLarge = _large.Add,
            OnCommitted = _large.CheckOverlap,
            Activity = _writer.Activity,
        };
        _pipeline = new BatchPipeline(_batch, _committer, options.MaxBatchBytes, PumpIfIdle);
    }

    public override async Task OnDeactivateAsync(DeactivationReason reason, CancellationToken cancellationToken)
    {
        if (reason.ReasonCode == DeactivationReasonCode.ShuttingDown)
        {
            var grace = Task.Delay(ShutdownGracePeriod, CancellationToken.None);
            while (!grace.IsCompleted && Task.WhenAll(_pump, _pipeline.Drain()) is { IsCompleted: false } work)
            {
                await Task.WhenAny(work, grace);
            }
        }

        _isDeactivating = true;
        FailIfStopping(reason);
        _large.Stop(_retirement is null ? new EtcdException(EtcdError.Stopped) : new RangeMovedException());
        _latches.FailAll(new EtcdException(EtcdError.Stopped));

        try
        {
            // Let work in progress finish. A finished evaluation restarts the pump, but the pump starts no new evaluation.
            await _pipeline.Drain();
            await _large.Evaluations;
            await _pump;
        }
        finally
        {
            FailIfStopping(reason);
            if (_retirement is not null)
            {
                _writers.Retire(_key);
            }

            // The writer is kept, also after its term.
            _writer.Activity.Clear();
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
        if (!_isDeactivating)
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
            await ProcessQueued();
            CheckRetirement();
        }
        catch (Exception exception)
        {
            // Fail the queued writes. The next write wakes the grain again.
            _writer.Queue.FailAll(exception);
        }
    }

    private void CheckRetirement()
    {
        var map = _replica.State.Ranges!;
        if (ReferenceEquals(map, _checkedMap) || _retirement is not null || _isDeactivating)
        {
            return;
        }

        // A follower may route to a new range before the leader has applied its record.
        _checkedMap = map;
        var range = KeyRangeGrainKey.Range(_key);
        if (!map.Contains([range]) && range.Value < map.LastId.Value)
        {
            _retirement = this.RegisterGrainTimer(DeactivateIfIdle, RetirementDelay, RetirementDelay);
        }
    }

    private Task DeactivateIfIdle()
    {
        if (_pump.IsCompleted)
        {
            DeactivateOnIdle();
        }

        return Task.CompletedTask;
    }

    /// <summary>Processes all queued work.</summary>
    private async Task ProcessQueued()
    {
        while (true)
        {
            if (!_latches.IsEmpty || _large.HasEvaluated)
            {
                await _pipeline.Drain();
            }

            if (!_latches.IsEmpty)
            {
                await _latches.GrantNext();
                _large.CheckAgainstHistory();
            }

            if (_large.TryTake(out var large))
            {
                using (large)
                {
                    if (!await _committer.TryCommit(large))
                    {
                        _large.Add(large.Write);
                    }
                }
            }

            if (_pipeline.HasCapacity && !_isDeactivating)
            {
                _writer.Queue.TakeBatch(_batch);
            }

            if (_batch.Count > 0)
            {
                // The grain receives no calls while it has work, and must not be collected as idle.
                DelayDeactivation(MaxBatchDuration);
                if (!_log.IsPipelined || _isDeactivating || !_pipeline.TryStart())
                {
                    await _pipeline.Drain();
                    await _committer.CommitNext(_batch);
                    continue;
                }
            }

            // A pipeline without capacity has a batch in flight, whose completion restarts the pump.
            if (!_large.HasEvaluated
                && (_isDeactivating || (_latches.IsEmpty && (!_pipeline.HasCapacity || _writer.Queue.TryMarkIdle()))))
            {
                return;
            }
        }
    }
}
