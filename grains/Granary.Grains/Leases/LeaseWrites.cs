using Granary.Grains.KeyRanges;
using Granary.Grains.Placement;
using Granary.Grains.Tracing;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Granary.Storage.Replicas;

namespace Granary.Grains.Leases;

/// <summary>
/// Grants and revokes the leases of one slot in one term, as ordinary writes. All callers that wait for an expired lease share one revocation.
/// </summary>
/// <param name="replica">The replica of this silo, which is the leader.</param>
/// <param name="grains">Provides the grain that writes across ranges.</param>
/// <param name="writers">The writers of this silo's ranges.</param>
/// <param name="term">The leader's term.</param>
/// <param name="timers">The timers, from which each revoked lease is removed, whichever caller revoked it.</param>
internal sealed class LeaseWrites(Replica replica, StoreGrainFactory grains, RangeWriters writers, long term, LeaseTimers timers)
{
    private readonly Dictionary<long, Task<LeaseRevokeResponse>> _running = [];

    /// <summary>Grants a lease on behalf of a caller.</summary>
    public async Task<LeaseGrantResponse> Grant(LeaseGrantRequest request, Caller caller) =>
        await writers.Of(KeyRangeGrainKey.Of(term, replica.State.Ranges!.IdAt(0))).Grant(request, caller, CancellationToken.None);

    /// <summary>
    /// Revokes a lease on behalf of a caller. The revocation is not shared, because this caller's permissions must not determine the outcome for others.
    /// </summary>
    public async Task<LeaseRevokeResponse> Revoke(long id, Caller caller)
    {
        // By the time the revocation completes, another lease may have the same ID.
        var lease = timers.Find(id);
        try
        {
            var request = new LeaseRevokeRequest { ID = id };
            var response = writers.SoleWriterOf(term, request) is { } range
                ? await range.Revoke(request, caller, CancellationToken.None)
                : await grains.GetGrain<IKeyspaceGrain>(KeyRangeGrainKey.OfKeyspace(term)).Revoke(request, caller, CancellationToken.None);
            timers.Remove(lease);
            return response;
        }
        catch (EtcdException exception) when (exception.Error == EtcdError.LeaseNotFound)
        {
            timers.Remove(lease);
            throw;
        }
        finally
        {
            if (lease is null && !IsGranted(id))
            {
                // The lease's grant completed, and added its timer, only during the revocation.
                timers.Remove(timers.Find(id));
            }
        }
    }

    /// <summary>Whether there is such a lease in the store.</summary>
    public bool IsGranted(long id)
    {
        using var view = replica.View();
        return view.GrantedTtlSeconds(id) != 0;
    }

    /// <summary>Revokes an expired lease, or joins the revocation in progress.</summary>
    public Task<LeaseRevokeResponse> RevokeExpired(long id)
    {
        if (!_running.TryGetValue(id, out var running))
        {
            _running.Add(id, running = RevokeShared(id));
        }

        return running;
    }

    /// <summary>Waits until an expired lease has been revoked, by any caller.</summary>
    public async Task WaitForRevocation(long id)
    {
        try
        {
            await RevokeExpired(id);
        }
        catch (EtcdException exception) when (exception.Error is var error
            && (error == EtcdError.LeaseNotFound || error == EtcdError.NoSpace || error == EtcdError.Corrupt || error == EtcdError.TooManyRequests))
        {
            // Either another caller revoked it first, or the revocation keeps being retried. The lease has expired for good in both cases, and that must not
            // fail the other leases of the call.
        }
    }

    private async Task<LeaseRevokeResponse> RevokeShared(long id)
    {
        // Yield so that the task is added to the table before it can be removed.
        await Task.Yield();

        // A request may have triggered this revocation, but does not own it. Deduplication would allow only the first write of a forwarded
        // call.
        GrainTrace.LeaveRequest();
        try
        {
            return await Revoke(id, Caller.Server);
        }
        finally
        {
            _running.Remove(id);
        }
    }
}
