using System.Runtime.CompilerServices;
using Granary.Grains.KeyRanges;
using Granary.Grains.Placement;
using Granary.Grains.Tracing;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Protos;
using Granary.Replication.Commits;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;
using Microsoft.Extensions.Logging;
using Orleans.Concurrency;
using Orleans.GrainDirectory;
using Orleans.Runtime;

namespace Granary.Grains.Leases;

/// <summary>
/// Renews and expires the leases of its slot. It deletes no key itself: grants, revocations and expiries are ordinary writes. A new term
/// has a new grain, which gives every lease its full TTL.
/// </summary>
[Reentrant, KeepAlive, LeaderPlacement, GrainDirectory(HomeDirectory.OfTerms)]
internal sealed partial class LeaseGrain(
    Replica replica, ICommitLog log, RangeWriters writers, ILeadership leadership, TimeProvider time, LeaseMetrics metrics, ILogger<LeaseGrain> logger)
    : Grain, ILeaseGrain, IDisposable
{
    // A client could hardly renew a shorter lease in time. This is etcd's minimum at its default election timeout.
    private const long ShortestTtlSeconds = 2;

    private const int MaxRevocationsAtATime = 1000;

    // Shorter than any TTL, so a lease granted during the wait is not missed, and short enough that only a pause leaves the clock unchecked
    // for longer.
    private static readonly TimeSpan LongestWait = LeaseTimers.LongestUnseen / 2;

    // After this long without confirmed leadership, all leases restart with their full TTL.
    private static readonly TimeSpan LongestCutOff = TimeSpan.FromSeconds(ShortestTtlSeconds);

    // If the log stalls for longer than a call waits, a lease may be granted without this grain being notified.
    private static readonly TimeSpan UnresponsiveTimeout = TimeSpan.FromMinutes(10);

    private readonly LeaseTimers _timers = new(time, metrics);

    private readonly CancellationTokenSource _deactivating = new();
    private LeaseWrites _writes = null!;
    private Task _expiry = Task.CompletedTask;
    private TimeSpan _toldPaused;
    private long _term;
    private int _slot;

    // When a grant last ended with an unknown outcome, and the applied index at that time.
    private (long At, long AppliedIndex)? _unresponsive;

    public override Task OnActivateAsync(CancellationToken cancellationToken)
    {
        (_term, _slot) = LeaseGrainKey.Parse(this.GetPrimaryKeyString());
        _writes = new LeaseWrites(replica, GrainFactory, writers, _term, _timers);
        TrackAll();
        _expiry = Expire();
        return Task.CompletedTask;
    }

    public override async Task OnDeactivateAsync(DeactivationReason reason, CancellationToken cancellationToken)
    {
        await _deactivating.CancelAsync();
        await _expiry;
        metrics.Live.Add(-_timers.Count);
    }

    public void Dispose() => _deactivating.Dispose();

    public ValueTask Start() => default;

    public async ValueTask<LeaseGrantResponse> Grant(LeaseGrantRequest request, Caller caller, CancellationToken cancellationToken)
    {
        var effective = request.TTL >= ShortestTtlSeconds ? request : new LeaseGrantRequest { ID = request.ID, TTL = ShortestTtlSeconds };
        cancellationToken.ThrowIfCancellationRequested();

        // This continues even if the caller cancels, because a granted lease must expire eventually.
        return await GrantAndTrack(effective, caller).WaitAsync(cancellationToken);
    }

    public async ValueTask<LeaseRevokeResponse> Revoke(LeaseRevokeRequest request, Caller caller, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var response = await _writes.End(request.ID, caller).WaitAsync(cancellationToken);
        metrics.Revoked.Add(1);
        return response;
    }

    public async ValueTask<LeaseRenewals> KeepAlive(long[] ids, Caller caller, CancellationToken cancellationToken)
    {
        await MustLead(cancellationToken);
        var revision = replica.State.Revision;
        CheckAttached(caller, ids, static (access, view, id) => access.WriteAttached(view, id));
        var ttls = new long[ids.Length];
        List<Task>? ending = null;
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
            }
            else
            {
                (ending ??= []).Add(_writes.AwaitEnd(lease.Id));
            }
        }

        metrics.Renewed.Add(renewed);
        if (ending is not null)
        {
            await Task.WhenAll(ending).WaitAsync(cancellationToken);
        }

        return new LeaseRenewals(revision, ttls);
    }

    public async ValueTask<LeaseTimeToLiveResponse> TimeToLive(LeaseTimeToLiveRequest request, Caller caller, CancellationToken cancellationToken)
    {
        await MustLead(cancellationToken);
        using var view = replica.View();
        EtcdException.ThrowIf(AccessRules.CheckUser(view.Auth, caller) ?? (request.Keys ? Access.Of(view.Auth, caller).ReadAttached(view, request.ID) : null));
        var response = new LeaseTimeToLiveResponse { Header = new ResponseHeader { Revision = view.Revision }, ID = request.ID, TTL = -1 };
        var granted = view.GrantedTtlSeconds(request.ID);
        if (granted == 0)
        {
            return response;
        }

        // A lease that was just granted has no timer yet, and has its full TTL.
        var remaining = _timers.Find(request.ID) is { } lease ? _timers.Remaining(lease) : TimeSpan.FromSeconds(granted);
        response.TTL = Math.Max(0, (long)remaining.TotalSeconds);
        response.GrantedTTL = granted;
        return response;
    }

    public async ValueTask<IReadOnlyList<LeaseRemaining>> Leases(Caller caller, CancellationToken cancellationToken)
    {
        await MustLead(cancellationToken);
        CheckAttached(caller, _timers.All.Select(static lease => lease.Id), static (access, view, id) => access.ReadAttached(view, id));
        return _timers.All.Select(lease => new LeaseRemaining(lease.Id, _timers.Remaining(lease))).ToArray();
    }

    private bool IsOfLeader => leadership.Leader is { IsOwn: true } leader && leader.Term == _term;

    /// <summary>
    /// Confirms leadership in this grain's term. Another leader, or a later term's grain on this silo, may have newer lease state.
    /// </summary>
    private async ValueTask MustLead(CancellationToken cancellationToken)
    {
        await log.ConfirmLeadership(cancellationToken);
        EtcdException.ThrowIf(IsOfLeader ? null : EtcdError.LeaderChanged);
    }

    /// <summary>Rejects a caller that is not a user, or lacks permission for the keys attached to one of the leases.</summary>
    private void CheckAttached(Caller caller, IEnumerable<long> ids, Func<Access, IKeyspaceView, long, EtcdError?> check)
    {
        using var view = replica.View();
        var access = Access.Of(view.Auth, caller);
        if (access.IsFree)
        {
            return;
        }

        EtcdException.ThrowIf(AccessRules.CheckUser(view.Auth, caller));
        foreach (var id in ids)
        {
            EtcdException.ThrowIf(check(access, view, id));
        }
    }

    private async Task<LeaseGrantResponse> GrantAndTrack(LeaseGrantRequest request, Caller caller)
    {
        LeaseGrantResponse response;
        try
        {
            response = await _writes.Grant(request, caller);
        }
        catch (Exception exception) when (exception is not EtcdException { OutcomeUnknown: false })
        {
            _unresponsive = (time.GetTimestamp(), replica.State.AppliedIndex);
            throw;
        }

        // A client that did not wait for the response may have revoked the lease in the meantime.
        if (_writes.IsGranted(request.ID))
        {
            _timers.Add(request.ID, request.TTL);
        }

        metrics.Granted.Add(1);
        metrics.Ttl.Record(request.TTL);
        return response;
    }

    private void TrackAll()
    {
        using var view = replica.View();
        foreach (var lease in view.Leases())
        {
            if (LeaseGrainKey.SlotOf(lease.Id) == _slot && _timers.Find(lease.Id) is null)
            {
                _timers.Add(lease.Id, lease.TtlSeconds);
            }
        }
    }

    private async Task Expire()
    {
        // This is background work, and must not inherit the context of the request that activated the grain.
        RequestContext.Clear();
        var running = new HashSet<Task>();
        long? cutOff = null;
        while (!_deactivating.IsCancellationRequested)
        {
            if (!IsOfLeader)
            {
                // A later leader has given all leases their full TTL.
                DeactivateOnIdle();
                break;
            }

            if (!log.IsLeading)
            {
                // No client can renew a lease now, and a new leader would give each its full TTL.
                cutOff ??= time.GetTimestamp();
                _timers.StandStill();
                await Rest();
                continue;
            }

            if (cutOff is { } since)
            {
                // After a long outage, give clients time to reconnect. Not after a brief one, because a lease that is not renewed must still expire.
                if (time.GetElapsedTime(since) > LongestCutOff)
                {
                    _timers.RenewAll();
                }

                cutOff = null;
            }

            ReportPauses();
            if (_unresponsive is { } grant && time.GetElapsedTime(grant.At) > UnresponsiveTimeout && replica.State.AppliedIndex > grant.AppliedIndex)
            {
                _unresponsive = null;
                TrackAll();
            }

            while (running.Count < MaxRevocationsAtATime && _timers.TakeExpired() is { } lease)
            {
                running.Add(ExpireOne(lease));
            }

            running.RemoveWhere(static task => task.IsCompleted);
            var wait = Task.Delay(Until(_timers.UntilNext()), time, _deactivating.Token);
            await (running.Count < MaxRevocationsAtATime ? wait : Task.WhenAny([wait, .. running])).ConfigureAwait(
                ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        }

        await Task.WhenAll(running);
    }

    /// <summary>Waits until the next clock check is due. Returns immediately once the grain is deactivating.</summary>
    private ConfiguredTaskAwaitable Rest() => Task.Delay(LongestWait, time, _deactivating.Token).ConfigureAwait(
        ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);

    private void ReportPauses()
    {
        _timers.Look();
        if (_timers.Paused - _toldPaused is var paused && paused > TimeSpan.Zero && _timers.Count > 0)
        {
            Log.Paused(logger, paused, _timers.Count);
        }

        _toldPaused = _timers.Paused;
    }

    private static TimeSpan Until(TimeSpan? next) =>
        next is not { } until || until > LongestWait ? LongestWait
        : until < TimeSpan.FromMilliseconds(1) ? TimeSpan.FromMilliseconds(1)
        : until;

    private async Task ExpireOne(Lease lease)
    {
        using var span = GrainTrace.StartRoot("lease expiry");
        span?.SetTag("granary.lease", lease.Id);
        try
        {
            await _writes.EndExpired(lease.Id);
            metrics.Expired.Add(1);
            metrics.Lateness.Record(-_timers.Remaining(lease).TotalSeconds);
        }
        catch (EtcdException exception) when (exception.Error == EtcdError.LeaseNotFound)
        {
            // A client revoked the lease first.
        }
        catch (Exception exception)
        {
            if (!_deactivating.IsCancellationRequested)
            {
                if (!lease.IsStuck)
                {
                    lease.IsStuck = true;
                    Log.NotRevoked(logger, lease.Id, exception.Message);
                }

                await Rest();
                _timers.Release(lease);
            }
        }
    }

    private static partial class Log
    {
        [LoggerMessage(2, LogLevel.Warning, "The server was paused or could not reach the log for {Paused}, so clients could not renew leases; extending {Leases} leases by that time.")]
        public static partial void Paused(ILogger logger, TimeSpan paused, int leases);

        [LoggerMessage(1, LogLevel.Warning, "Cannot revoke expired lease {Lease:x}; retrying until it succeeds: {Reason}")]
        public static partial void NotRevoked(ILogger logger, long lease, string reason);
    }
}
