using Granary.Api.Calls;
using Granary.Api.Identity;
using Granary.Api.Routing;
using Granary.Api.Routing.Writes;
using Granary.Grains.KeyRanges;
using Granary.Grains.Leases;
using Granary.Mvcc;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Protos;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;
using Grpc.Core;

namespace Granary.Api.Services;

/// <summary>The Lease service: finds the slot of a lease, calls its grain, and completes the response.</summary>
internal sealed class LeaseService(
    Callers callers,
    GrainRouter router,
    LeaseQueries queries,
    Keyspace keyspace,
    Replica replica,
    ReadBarrier barrier,
    LeaderWrites writes,
    ExactlyOnceWrites exactlyOnce,
    LeaderCalls calls,
    RequestDeadlines deadlines,
    ResponseBudget budget,
    LocalMember member,
    LongRunningCalls longRunning,
    LeaseMetrics metrics)
{
    private const long MaxTtlSeconds = 9_000_000_000;

    public async Task<LeaseGrantResponse> LeaseGrant(LeaseGrantRequest request, CallContext call)
    {
        var caller = callers.User(call);
        EtcdException.ThrowIf(request.TTL > MaxTtlSeconds ? EtcdError.LeaseTtlTooLarge : null);
        var response = await Grant(request, caller, call.Deadline);
        member.Complete(response.Header);
        return response;
    }

    public async Task<LeaseRevokeResponse> LeaseRevoke(LeaseRevokeRequest request, CallContext call)
    {
        var caller = callers.User(call);
        var deadline = call.Deadline;
        var write = new LeaderWrite<LeaseRevokeResponse>(
            (leader, caller) => router.Lease(leader, request.ID).Revoke(request, caller, deadline.Token),
            static applied => new LeaseRevokeResponse { Header = applied.NewHeader() },
            IsLong: true);
        return await writes.Write(write, static response => response.Header, caller, deadline);
    }

    public async Task LeaseKeepAlive(
        IRequestStream<LeaseKeepAliveRequest> requests,
        IResponseStream<LeaseKeepAliveResponse> responses,
        CallContext call)
    {
        using var ended = longRunning.Begin(call);
        await new KeepAliveCall(() => callers.Of(call), router, calls, deadlines, member, metrics).Run(requests, responses, ended);
    }

    public async Task<LeaseTimeToLiveResponse> LeaseTimeToLive(LeaseTimeToLiveRequest request, CallContext call)
    {
        var reservation = request.Keys ? call.Reserve(budget) : null;
        var caller = callers.Of(call);
        var deadline = call.Deadline;
        var response = await calls.Call(TimeToLive, deadline);
        if (reservation is not null && response.TTL >= 0)
        {
            // The leader has just confirmed its revision, which saves a second round trip. But permissions change without a revision.
            var local = replica.State;
            if (local.Revision < response.Header.Revision || !Access.Of(local.Auth, caller).IsFree)
            {
                await barrier.Pass(deadline);
            }

            response.Keys.AddRange(await keyspace.AttachedKeys(request.ID, caller, deadline, reservation));
        }

        member.Complete(response.Header);
        return response;

        ValueTask<LeaseTimeToLiveResponse> TimeToLive(Leader leader) =>
            leader.IsLocal && queries.TryTimeToLive(leader.Term, request, caller, deadline.Token) is { } local
                ? new(local)
                : router.Lease(leader, request.ID).TimeToLive(request, caller, deadline.Token);
    }

    public async Task<LeaseLeasesResponse> LeaseLeases(LeaseLeasesRequest request, CallContext call)
    {
        var caller = callers.Of(call);
        await barrier.Pass(call.Deadline);
        var response = new LeaseLeasesResponse { Header = member.NewHeader() };
        response.Leases.AddRange((await Remaining(caller, call.Deadline))
            .OrderBy(static lease => lease.Remaining)
            .Select(static lease => new LeaseStatus { ID = lease.Id }));
        return response;
    }

    /// <summary>Returns every lease with its remaining time, which is not positive if the lease has expired and awaits its revocation.</summary>
    public async Task<IEnumerable<LeaseRemaining>> Remaining(Caller caller, RequestDeadline deadline)
    {
        var slots = await Task.WhenAll(Enumerable.Range(0, LeaseGrainKey.Slots).Select(slot =>
            calls.Call(leader => router.LeaseSlots(leader)[slot].Leases(caller, deadline.Token), deadline)));
        return slots.SelectMany(static leases => leases);
    }

    /// <summary>Grants a lease, with a generated ID if the request has none.</summary>
    public async Task<LeaseGrantResponse> Grant(LeaseGrantRequest request, Caller caller, RequestDeadline deadline)
    {
        var ttl = Math.Max(request.TTL, ILeaseGrain.MinTtlSeconds);
        while (true)
        {
            var named = new LeaseGrantRequest { ID = request.ID != 0 ? request.ID : (long)RandomId.New(), TTL = ttl };
            try
            {
                var write = new LeaderWrite<LeaseGrantResponse>(
                    (leader, caller) => router.Lease(leader, named.ID).Grant(named, caller, deadline.Token),
                    applied => new LeaseGrantResponse { Header = applied.NewHeader(), ID = named.ID, TTL = named.TTL });
                var (response, _) = await exactlyOnce.Write(write, caller, deadline);
                return response;
            }
            catch (EtcdException exception) when (exception.Error == EtcdError.LeaseExists && request.ID == 0)
            {
                // The generated ID is already in use; retry with another.
            }
        }
    }
}
