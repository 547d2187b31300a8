using Granary.Grains.KeyRanges.Batches;
using Granary.Grains.KeyRanges.CrossRange;
using Granary.Grains.Placement;
using Granary.Grains.Stores;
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
/// Owns the writes of one range of the keyspace for one term of leadership, and schedules the work on them: latches, bulk deletions and
/// batches of queued writes.
/// </summary>
/// <remarks>
/// The grain is reentrant, but only its pump starts commits, and at most one pump runs. A latch or a bulk deletion waits until no batch is
/// in flight. Every write, local or forwarded, reaches the pump through the queue of the <see cref="LocalRangeWriter"/>.
/// <see cref="CommitLog"/> describes the whole path of a write.
/// The range's bounds never change. A split or a merge retires it; the grain then passes its writes on, and deactivates.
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
    private readonly BulkDeletionQueue _bulkDeletions;
    private readonly BatchCommitter _committer;
    private readonly BatchPipeline _pipeline;
    private Task _pump = Task.CompletedTask;
    private bool _isDeactivating;

    // Set from a latch's release until the pump has started the next commit.
    private TaskCompletionSource? _resuming;

    // The last map that was checked for this range, and the timer that runs once the range is gone from it.
    private RangeMap? _checkedMap;
    private IGrainTimer? _retirement;

    public KeyRangeGrain(
        IGrainContext context, RangeWriters writers, Replica replica, ICommitLog log, LatchTable latches, KeyRangeOptions options, KeyRangeMetrics metrics)
    {
        _key = StoreGrainKey.WithoutStore(context.GrainId);
        _replica = replica;
        _writers = writers;
        _writer = writers.Own(_key);
        _latches = new LatchQueue(latches, options.LatchCheckInterval);
        _bulkDeletions = new BulkDeletionQueue(replica, options.MaxBatchChanges, PumpIfIdle);
        _committer = new BatchCommitter(KeyRangeGrainKey.Term(_key), [KeyRangeGrainKey.Range(_key)], replica, log, options, metrics)
        {
            Activity = _writer.Activity,
        };
        _pipeline = new BatchPipeline(_writer.Queue, _committer, log, options.MaxBatchBytes, OnBatchCompleted);
    }

    private bool HasExclusiveWork => !_latches.IsEmpty || _bulkDeletions.HasEvaluated;

    private bool IsBusy => !_pump.IsCompleted || !_pipeline.IsIdle;

    public override async Task OnDeactivateAsync(DeactivationReason reason, CancellationToken cancellationToken)
    {
        if (reason.ReasonCode == DeactivationReasonCode.ShuttingDown)
        {
            await Task.WhenAny(FinishWork(), Task.Delay(ShutdownGracePeriod, CancellationToken.None));
        }

        _isDeactivating = true;
        FailIfStopping(reason);
        _bulkDeletions.Stop(_retirement is null ? new EtcdException(EtcdError.Stopped) : new RetryException(RetryReason.RangesChanged));
        _latches.FailAll(new EtcdException(EtcdError.Stopped));

        try
        {
            // Let work in progress finish. A finished evaluation restarts the pump, but the pump starts no new evaluation.
            await _bulkDeletions.Evaluations;
            await FinishWork();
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

    public ValueTask<DeleteRangeResponse> DeleteRange(
        DeleteRangeRequest request, Caller caller, ResponseReservation? reservation, CancellationToken cancellationToken) =>
        _writer.DeleteRange(request, caller, reservation, cancellationToken);

    public ValueTask<TxnResponse> Txn(
        TxnRequest request, Caller caller, ResponseReservation? reservation, CancellationToken cancellationToken) =>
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

    public async ValueTask Release(Guid latch)
    {
        if (_latches.TryRelease(latch))
        {
            // A split may be waiting for this call. If it overtook the next batch each time, the queued writes would starve.
            _resuming = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            await _resuming.Task;
        }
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

    private void OnBatchCompleted(BatchResult result)
    {
        _bulkDeletions.OnCommit(result);
        PumpIfIdle();
    }

    private async Task Pump()
    {
        try
        {
            do
            {
                if (HasExclusiveWork)
                {
                    await _pipeline.Drain();
                    await GrantLatch();
                    await CommitBulkDeletion();
                }

                StartBatch();
                EndResuming();
            }
            while (!TryPause());

            CheckRetirement();
        }
        catch (Exception exception)
        {
            // Fail the queued writes. The next write wakes the grain again.
            _writer.Queue.FailAll(exception);
            EndResuming();
        }
    }

    private void EndResuming()
    {
        _resuming?.SetResult();
        _resuming = null;
    }

    private async Task GrantLatch()
    {
        if (!_latches.IsEmpty)
        {
            await _latches.GrantNext();
            _bulkDeletions.CheckAgainstHistory();
        }
    }

    private async Task CommitBulkDeletion()
    {
        if (_bulkDeletions.TryTake(out var deletion))
        {
            // The released latch's other ranges must not wait for this commit.
            EndResuming();
            using (deletion)
            {
                _bulkDeletions.OnCommit(await _committer.Commit(deletion));
            }
        }
    }

    private void StartBatch()
    {
        if (!_isDeactivating)
        {
            _pipeline.Fill();
        }

        if (_pipeline.TryStart())
        {
            // The grain receives no calls while it has work, and must not be collected as idle.
            DelayDeactivation(MaxBatchDuration);
        }
    }

    /// <summary>Returns whether the pump may end, because the event that creates more work will restart it.</summary>
    private bool TryPause()
    {
        if (_isDeactivating)
        {
            return !_bulkDeletions.HasEvaluated;
        }

        if (HasExclusiveWork)
        {
            return false;
        }

        var waitsForBatch = !_pipeline.HasCapacity;
        return waitsForBatch || _writer.Queue.TryMarkIdle();
    }

    private async Task FinishWork()
    {
        while (IsBusy)
        {
            await _pump;
            await _pipeline.Drain();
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
        if (!IsBusy)
        {
            DeactivateOnIdle();
        }

        return Task.CompletedTask;
    }
}
