using Granary.Nemesis.Tests.Load;
using Grpc.Core;
using Grpc.Net.Client;

namespace Granary.Nemesis.Tests.Faults;

/// <summary>The requests of an operator that disturb a cluster. A method returns false if the cluster has refused its request.</summary>
/// <param name="workload">The clients of the store that gets the requests; null for a default store without clients.</param>
internal sealed class OperatorActions(OutageRecorder outages, Workload? workload, Journal journal)
{
    public Task<bool> MoveLeader(Server leader, Server follower, CancellationToken cancellationToken) => Try(
        leader,
        async options =>
        {
            var request = new MoveLeaderRequest { TargetID = await IdOf(follower, leader, options) };
            await new Maintenance.MaintenanceClient(ChannelOf(leader)).MoveLeaderAsync(request, options);
        },
        cancellationToken);

    public Task<bool> Defragment(Server member, CancellationToken cancellationToken) => Try(
        member,
        async options => await new Maintenance.MaintenanceClient(ChannelOf(member)).DefragmentAsync(new DefragmentRequest(), options),
        cancellationToken);

    public async Task<bool> Remove(Server server, Server member, CancellationToken cancellationToken)
    {
        outages.GoesDown(member);
        var isRemoved = await Try(
            server,
            async options =>
            {
                var request = new MemberRemoveRequest { ID = await IdOf(member, server, options) };
                await new Protos.Cluster.ClusterClient(ChannelOf(server)).MemberRemoveAsync(request, options);
            },
            cancellationToken);

        // After a failure it is unknown whether the member was removed. Its restart finds out, and ends the outage.
        await (isRemoved ? member.Ended("it was removed", cancellationToken) : member.Kill(cancellationToken));
        return isRemoved;
    }

    private GrpcChannel ChannelOf(Server server) => workload?.ChannelOf(server) ?? server.Channel;

    private async Task<ulong> IdOf(Server member, Server server, CallOptions options)
    {
        var list = await new Protos.Cluster.ClusterClient(ChannelOf(server)).MemberListAsync(new MemberListRequest(), options);
        return list.Members.SingleOrDefault(one => one.Name == member.MemberName)?.ID
            ?? throw new RpcException(new Status(StatusCode.NotFound, "the member has no replica, or an earlier attempt has removed it"));
    }

    private async Task<bool> Try(Server server, Func<CallOptions, Task> request, CancellationToken cancellationToken)
    {
        try
        {
            var token = workload is null ? null : await workload.Logins.LogInAsRoot(ChannelOf(server));
            await request(new CallOptions(token, DateTime.UtcNow + Generous, cancellationToken));
            return true;
        }
        catch (RpcException exception) when (!cancellationToken.IsCancellationRequested)
        {
            journal.Record($"the request has failed: {exception.Status.Detail}");
            return false;
        }
    }
}
