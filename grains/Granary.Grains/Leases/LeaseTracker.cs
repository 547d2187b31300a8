using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Granary.Storage.Replicas;

namespace Granary.Grains.Leases;

/// <summary>
/// Ensures that every stored lease of a slot gets a timer, without which it would never expire: leases from earlier terms, new grants, and
/// grants whose outcome is unknown. Only the slot's grain uses it, on its scheduler.
/// </summary>
internal sealed class LeaseTracker(int slot, Replica replica, LeaseWrites writes, LeaseTimers timers, TimeProvider time, LeaseMetrics metrics)
{
    // If the log stalls for longer than a call waits, a lease may be granted without this grain being notified.
    private static readonly TimeSpan UnknownGrantTimeout = TimeSpan.FromMinutes(10);

    // When a grant last ended with an unknown outcome, and the applied index at that time.
    private (long At, long AppliedIndex)? _unknownGrant;

    /// <summary>Grants a lease and starts its timer. It cannot be canceled, because a granted lease must expire eventually.</summary>
    public async Task<LeaseGrantResponse> Grant(LeaseGrantRequest request, Caller caller)
    {
        LeaseGrantResponse response;
        try
        {
            response = await writes.Grant(request, caller);
        }
        catch (Exception exception) when (exception is not EtcdException { OutcomeUnknown: false })
        {
            _unknownGrant = (time.GetTimestamp(), replica.State.AppliedIndex);
            throw;
        }

        // A client that did not wait for the response may have revoked the lease in the meantime.
        if (writes.IsGranted(request.ID))
        {
            timers.Add(request.ID, request.TTL);
        }

        metrics.Granted.Add(1);
        metrics.Ttl.Record(request.TTL);
        return response;
    }

    /// <summary>Starts a timer, with the full TTL, for each of the slot's stored leases that has none.</summary>
    public void TrackAll()
    {
        using var view = replica.View();
        foreach (var lease in view.Leases())
        {
            if (LeaseGrainKey.SlotOf(lease.Id) == slot && timers.Find(lease.Id) is null)
            {
                timers.Add(lease.Id, lease.TtlSeconds);
            }
        }
    }

    /// <summary>Scans the stored leases again once a grant with an unknown outcome has timed out and the log has made progress.</summary>
    public void ResolveUnknownGrants()
    {
        if (_unknownGrant is { } grant && time.GetElapsedTime(grant.At) > UnknownGrantTimeout && replica.State.AppliedIndex > grant.AppliedIndex)
        {
            _unknownGrant = null;
            TrackAll();
        }
    }
}
