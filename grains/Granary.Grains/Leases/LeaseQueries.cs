using System.Collections.Concurrent;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Protos;
using Granary.Replication.Commits;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;

namespace Granary.Grains.Leases;

/// <summary>
/// Reads the time to live of a lease from its grain's timers. The leader's own requests do so on their thread, because a grain call would
/// take longer than the rest of the request. It is thread-safe.
/// </summary>
public sealed class LeaseQueries(Replica replica, ICommitLog log, ILeadership leadership)
{
    private readonly ConcurrentDictionary<(long Term, int Slot), LeaseTimers> _timers = new();

    /// <summary>Does what <see cref="ILeaseGrain.TimeToLive"/> does. Returns null if that grain is not active on this silo.</summary>
    public Task<LeaseTimeToLiveResponse>? TryTimeToLive(
        long term, LeaseTimeToLiveRequest request, Caller caller, CancellationToken cancellationToken) =>
        _timers.TryGetValue((term, LeaseGrainKey.SlotOf(request.ID)), out var timers)
            ? TimeToLive(term, timers, request, caller, cancellationToken).AsTask()
            : null;

    internal void Add(long term, int slot, LeaseTimers timers) => _timers[(term, slot)] = timers;

    internal void Remove(long term, int slot, LeaseTimers timers) => _timers.TryRemove(new((term, slot), timers));

    internal bool IsCurrent(long term) => leadership.Leader is { IsLocal: true } leader && leader.Term == term;

    /// <summary>Confirms leadership in a term. Another leader, or a later term's grain on this silo, may have newer lease state.</summary>
    internal async ValueTask Confirm(long term, CancellationToken cancellationToken)
    {
        await log.ConfirmLeadership(cancellationToken);
        EtcdException.ThrowIf(IsCurrent(term) ? null : EtcdError.LeaderChanged);
    }

    internal async ValueTask<LeaseTimeToLiveResponse> TimeToLive(
        long term, LeaseTimers timers, LeaseTimeToLiveRequest request, Caller caller, CancellationToken cancellationToken)
    {
        await Confirm(term, cancellationToken);

        // The timer comes first. A lease that is revoked in between is then missing, and does not seem to be new.
        var remaining = timers.RemainingOf(request.ID);
        using var view = replica.View();
        EtcdException.ThrowIf(AccessRules.CheckUser(view.Auth, caller));
        EtcdException.ThrowIf(request.Keys ? Access.Of(view.Auth, caller).ReadAttached(view, request.ID) : null);
        var response = new LeaseTimeToLiveResponse { Header = new ResponseHeader { Revision = view.Revision }, ID = request.ID, TTL = -1 };
        var granted = view.GrantedTtlSeconds(request.ID);
        if (granted != 0)
        {
            // A lease that was just granted has no timer yet, and has its full TTL.
            response.TTL = remaining is { } time ? Math.Max(0, (long)time.TotalSeconds) : granted;
            response.GrantedTTL = granted;
        }

        return response;
    }
}
