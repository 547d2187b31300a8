using Granary.Grains.Placement;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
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
/// The grain is reentrant, but only its pump commits, and at most one pump runs. So one batch is in flight at a time, and a latch is
/// granted only when none is. Every write, local or forwarded, reaches the pump through the queue of the <see cref="LocalRangeWriter"/>.
/// </remarks>
[Reentrant, LeaderPlacement, GrainDirectory(HomeDirectory.OfTerms)]
internal sealed class KeyRangeGrain : Grain, IKeyRangeGrain
{
    private static readonly TimeSpan MaxBatchDuration = TimeSpan.FromMinutes(10);

    // While a silo stops, its other grains may still have writes to make.
    private static readonly TimeSpan ShutdownGracePeriod = TimeSpan.FromSeconds(1);

    private readonly LocalRangeWriter _writer;
    private readonly LatchQueue _latches;
    private readonly LargeDeletionQueue _large;
    private readonly BatchCommitter _committer;
    private readonly List<PendingWrite> _batch = [];
    private Task _pump = Task.CompletedTask;
    private bool _isDeactivating;

    public KeyRangeGrain(
        IGrainContext context, RangeWriters writers, Replica replica, ICommitLog log, LatchTable latches, KeyRangeOptions options, KeyRangeMetrics metrics)
    {
        var key = context.GrainId.Key.ToString()!;
        _writer = writers.Own(key);
        _latches = new LatchQueue(latches, options.LatchCheckInterval);
        _large = new LargeDeletionQueue(replica, options.MaxBatchChanges, PumpIfIdle);
        _committer = new BatchCommitter(KeyRangeGrainKey.Term(key), replica, log, _large, options, metrics);
    }

    public override async Task OnDeactivateAsync(DeactivationReason reason, CancellationToken cancellationToken)
    {
        if (reason.ReasonCode == DeactivationReasonCode.ShuttingDown)
        {
            await Task.WhenAny(_pump, Task.Delay(ShutdownGracePeriod, CancellationToken.None));
        }

        _isDeactivating = true;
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
        }
        catch (Exception exception)
        {
            // Fail the queued writes. The next write wakes the grain again.
            _writer.Queue.FailAll(exception);
        }
    }

    /// <summary>Processes all queued work.</summary>
    private async Task ProcessQueued()
    {
        while (true)
        {
            if (!_latches.IsEmpty)
            {
                await _latches.GrantNext();
                _large.CheckAgainstHistory();
            }

            if (_large.TryTake(out var large))
            {
                await _committer.Commit(large);
            }

            if (_isDeactivating)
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
                if (!_large.HasEvaluated && _latches.IsEmpty && _writer.Queue.TryMarkIdle())
                {
                    return;
                }

                continue;
            }

            // The grain receives no calls while it has work, and must not be collected as idle.
            DelayDeactivation(MaxBatchDuration);
            await _committer.Commit(_batch);
        }
    }
}
