using Granary.Api.Calls;
using Granary.Api.Identity;
using Granary.Api.Metrics;
using Granary.Api.Pipeline;
using Granary.Api.Routing;
using Granary.Gateway;
using Granary.Grains.KeyRanges;
using Granary.Grains.Leases;
using Granary.Grains.Tracing;
using Granary.Mvcc;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Grpc.Core;

namespace Granary.Api.Services;

/// <summary>The Lease service: finds the slot of a lease, calls its grain, and completes the response.</summary>
internal sealed class LeaseService(
    Callers callers,
    GrainRouter router,
    Keyspace keyspace,
    LeaderCalls leaders,
    ResponseBudget budget,
    LocalMember member,
    Quota quota,
    LongRunningCalls longRunning,
    CallErrors errors,
    LeaseMetrics metrics)
    : Lease.LeaseBase
{
    private const long MaxTtlSeconds = 9_000_000_000;

    public override async Task<LeaseGrantResponse> LeaseGrant(LeaseGrantRequest request, ServerCallContext context)
    {
        using var span = GrainTrace.StartCall("ILeaseGrain/Grant");
        try
        {
            var caller = callers.User(context);
            EtcdException.ThrowIf(request.TTL > MaxTtlSeconds ? EtcdError.LeaseTtlTooLarge : null);
            var response = await Grant(request, caller, context.CancellationToken);
            member.Complete(response.Header);
            return response;
        }
        catch (Exception exception)
        {
            throw await errors.Map(exception, context);
        }
    }

    public override async Task<LeaseRevokeResponse> LeaseRevoke(LeaseRevokeRequest request, ServerCallContext context)
    {
        using var span = GrainTrace.StartCall("ILeaseGrain/Revoke");
        try
        {
            var caller = callers.User(context);
            var leader = await leaders.Reach(context.CancellationToken);
            var response = await leaders.Written(leader, router.Lease(leader, request.ID).Revoke(request, caller, context.CancellationToken));
            await leaders.SeenRevision(leader, response.Header.Revision, context.CancellationToken);
            member.Complete(response.Header);
            return response;
        }
        catch (Exception exception)
        {
            throw await errors.Map(exception, context);
        }
    }

    public override async Task LeaseKeepAlive(
        IAsyncStreamReader<LeaseKeepAliveRequest> requestStream,
        IServerStreamWriter<LeaseKeepAliveResponse> responseStream,
        ServerCallContext context)
    {
        try
        {
            using var ended = longRunning.Begin(context);
            await new KeepAliveCall(() => callers.Of(context), router, leaders, member, metrics).Run(requestStream.Metered(context), responseStream.Metered(context), ended);
        }
        catch (Exception exception) when (CallErrors.IsDeparture(exception, context))
        {
            throw CallErrors.Left(context);
        }
        catch (Exception exception)
        {
            throw await errors.Map(exception, context);
        }
    }

    public override async Task<LeaseTimeToLiveResponse> LeaseTimeToLive(LeaseTimeToLiveRequest request, ServerCallContext context)
    {
        using var span = GrainTrace.StartCall("ILeaseGrain/TimeToLive");
        var reservation = request.Keys ? LargeResponses.Share(budget, context) : null;
        try
        {
            var caller = callers.Of(context);
            var response = await leaders.Asked(leader => router.Lease(leader, request.ID).TimeToLive(request, caller, context.CancellationToken), context.CancellationToken);
            if (reservation is not null && response.TTL >= 0)
            {
                response.Keys.AddRange(await keyspace.AttachedKeys(request.ID, caller, reservation, context.CancellationToken));
                LargeResponses.Hold(context, reservation);
            }

            member.Complete(response.Header);
            return response;
        }
        catch (Exception exception)
        {
            reservation?.Dispose();
            throw await errors.Map(exception, context);
        }
    }

    public override async Task<LeaseLeasesResponse> LeaseLeases(LeaseLeasesRequest request, ServerCallContext context)
    {
        using var span = GrainTrace.StartCall("ILeaseGrain/Leases");
        try
        {
            var caller = callers.Of(context);
            await leaders.ConfirmLeadership(context.CancellationToken);
            var response = new LeaseLeasesResponse { Header = member.NewHeader() };
            var slots = await Task.WhenAll(Enumerable.Range(0, LeaseGrainKey.Slots).Select(slot =>
                leaders.Asked(leader => router.LeaseSlots(leader)[slot].Leases(caller, context.CancellationToken), context.CancellationToken).AsTask()));
            response.Leases.AddRange(slots
                .SelectMany(static leases => leases)
                .OrderBy(static lease => lease.Remaining)
                .Select(static lease => new LeaseStatus { ID = lease.Id }));
            return response;
        }
        catch (Exception exception)
        {
            throw await errors.Map(exception, context);
        }
    }

    /// <summary>Grants a lease, with a generated ID if the request has none.</summary>
    public async Task<LeaseGrantResponse> Grant(LeaseGrantRequest request, Caller caller, CancellationToken cancellationToken)
    {
        await quota.Check(Quota.CostOf(request));
        while (true)
        {
            var named = request.ID != 0 ? request : new LeaseGrantRequest { ID = (long)RandomId.New(), TTL = request.TTL };
            try
            {
                var leader = await leaders.Reach(cancellationToken);
                return await leaders.Written(leader, router.Lease(leader, named.ID).Grant(named, caller, cancellationToken));
            }
            catch (EtcdException exception) when (exception.Error == EtcdError.LeaseExists && request.ID == 0)
            {
                // The generated ID is already in use; retry with another.
            }
        }
    }
}
