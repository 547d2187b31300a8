using Granary.Grains.KeyRanges;
using Granary.Grains.Placement;
using Granary.Grains.Stores;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Protos;
using Granary.Replication.Commits;
using Granary.Storage.Replicas;
using Microsoft.Extensions.Logging;
using Orleans.Concurrency;
using Orleans.GrainDirectory;

namespace Granary.Grains.Leases;

/// <summary>
/// Serves the lease requests of one slot, and hosts its <see cref="LeaseExpiry"/>. It deletes no key itself: grants, revocations and
/// expiries are ordinary writes. A new term has a new grain, which gives every lease its checkpoint or its full TTL.
/// </summary>
[Reentrant, KeepAlive, LeaderPlacement, GrainDirectory(KeyedGrainDirectory.OfTerms)]
internal sealed class LeaseGrain(
    Replica replica,
    ICommitLog log,
    StoreGrainFactory grains,
    RangeWriters writers,
    LeaseQueries queries,
    KeyRangeOptions options,
    LeaseClock clock,
    LeaseMetrics metrics,
    ILogger<LeaseGrain> logger) : Grain, ILeaseGrain, IDisposable
{
    private readonly LeaseTimers _timers = new(clock.Time, metrics, detectsPauses: !clock.IsSimulated);
    private readonly CancellationTokenSource _deactivating = new();
    private LeaseWrites _writes = null!;
    private LeaseTracker _tracker = null!;
    private LeaseCheckpoints _checkpoints = null!;
    private Task _checkpointing = Task.CompletedTask;
    private Task _expiry = Task.CompletedTask;
    private long _term;
    private int _slot;

    public override Task OnActivateAsync(CancellationToken cancellationToken)
    {
        (_term, _slot) = LeaseGrainKey.Parse(StoreGrainKey.WithoutStore(this.GetGrainId()));
        _writes = new LeaseWrites(replica, grains, writers, _term, _timers);
        _tracker = new LeaseTracker(_slot, options.LeaseCheckpoints, replica, _writes, _timers, clock.Time, metrics);
        _tracker.TrackAll();
        queries.Add(_term, _slot, _timers);
        _expiry = new LeaseExpiry(_timers, _tracker, _writes, log, clock.Time, metrics, logger).Run(IsCurrentTerm, DeactivateOnIdle, _deactivating.Token);
        _checkpoints = new LeaseCheckpoints(_term, _timers, _tracker.Granting, log);
        if (options.LeaseCheckpoints)
        {
            _checkpointing = _checkpoints.Run(clock.Time, _deactivating.Token);
        }

        return Task.CompletedTask;
    }

    public override async Task OnDeactivateAsync(DeactivationReason reason, CancellationToken cancellationToken)
    {
        queries.Remove(_term, _slot, _timers);
        await _deactivating.CancelAsync();
        await Task.WhenAll(_expiry, _checkpointing);
        metrics.Live.Add(-_timers.Count);
    }

    public void Dispose() => _deactivating.Dispose();

    public ValueTask Start() => default;

    public async ValueTask<LeaseGrantResponse> Grant(LeaseGrantRequest request, Caller caller, CancellationToken cancellationToken)
    {
        // A member of an earlier release forwards the TTL that its client requested.
        var effective = request.TTL >= ILeaseGrain.MinTtlSeconds
            ? request
            : new LeaseGrantRequest { ID = request.ID, TTL = ILeaseGrain.MinTtlSeconds };
        cancellationToken.ThrowIfCancellationRequested();

        // This continues even if the caller cancels, because a granted lease must expire eventually.
        return await _tracker.Grant(effective, caller).WaitAsync(cancellationToken);
    }

    public async ValueTask<LeaseRevokeResponse> Revoke(LeaseRevokeRequest request, Caller caller, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var response = await _writes.Revoke(request.ID, caller).WaitAsync(cancellationToken);
        metrics.Revoked.Add(1);
        return response;
    }

    public async ValueTask<LeaseRenewals> KeepAlive(long[] ids, Caller caller, CancellationToken cancellationToken)
    {
        await queries.Confirm(_term, cancellationToken);
        var revision = replica.State.Revision;
        CheckAttached(caller, ids, static (access, view, id) => access.WriteAttached(view, id));
        var ttls = new long[ids.Length];
        List<Task>? revocations = null;
        List<Lease>? checkpointed = null;
        var renewed = 0;
        for (var i = 0; i < ids.Length; i++)
        {
            if (_timers.Find(ids[i]) is not { } lease)
            {
                continue;
            }

            if (_timers.TryRenew(lease))
            {
                ttls[i] = lease.TtlSeconds;
                renewed++;
                if (lease.MayHaveCheckpoint)
                {
                    (checkpointed ??= []).Add(lease);
                }
            }
            else
            {
                (revocations ??= []).Add(_writes.WaitForRevocation(lease.Id));
            }
        }

        if (checkpointed is not null)
        {
            await _checkpoints.Clear(checkpointed).WaitAsync(cancellationToken);
        }

        metrics.Renewed.Add(renewed);
        if (revocations is not null)
        {
            await Task.WhenAll(revocations).WaitAsync(cancellationToken);
        }

        return new LeaseRenewals(revision, ttls);
    }

    public ValueTask<LeaseTimeToLiveResponse> TimeToLive(
        LeaseTimeToLiveRequest request, Caller caller, CancellationToken cancellationToken) =>
        queries.TimeToLive(_term, _timers, request, caller, cancellationToken);

    public async ValueTask<IReadOnlyList<LeaseRemaining>> Leases(Caller caller, CancellationToken cancellationToken)
    {
        await queries.Confirm(_term, cancellationToken);
        CheckAttached(caller, _timers.All.Select(static lease => lease.Id), static (access, view, id) => access.ReadAttached(view, id));
        return _timers.All.Select(lease => new LeaseRemaining(lease.Id, _timers.Remaining(lease))).ToArray();
    }

    private bool IsCurrentTerm() => queries.IsCurrent(_term);

    /// <summary>Rejects a caller that is not a user, or lacks permission for the keys attached to one of the leases.</summary>
    private void CheckAttached(Caller caller, IEnumerable<long> ids, Func<Access, IKeyspaceView, long, EtcdError?> check)
    {
        if (Access.Of(replica.State.Auth, caller).IsFree)
        {
            return;
        }

        using var view = replica.View();
        var access = Access.Of(view.Auth, caller);
        EtcdException.ThrowIf(AccessRules.CheckUser(view.Auth, caller));
        foreach (var id in ids)
        {
            EtcdException.ThrowIf(check(access, view, id));
        }
    }
}
