using Google.Protobuf;
using Grpc.Core;

namespace Granary.Cluster.Tests;

/// <summary>No call at a member that stays up fails because the leader changes, and each write takes effect once.</summary>
public sealed class LeaderChangeTests : GroupTest
{
    private static CallOptions Call => new(deadline: DateTime.UtcNow + Generous, cancellationToken: Cancellation);

    [Theory]
    [InlineData(ClusterEngine.Raft)]
    [InlineData(ClusterEngine.Postgres)]
    [Needs(Need.Etcd)]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Calls_succeed_while_the_leader_is_moved_stopped_killed_or_paused(ClusterEngine engine)
    {
        var group = await StartThree(engine);
        await AwaitCurrentVersion(group);
        for (var round = 0; round < Tier.Count(quick: 1, full: 3); round++)
        {
            await Under(group, leaderStays: true, async leader => await Etcdctl(leader, "move-leader", await IdOf(AnyBut(group, leader))));
            await Under(group, leaderStays: false, leader => leader.Stop(Cancellation));
            await Under(group, leaderStays: false, leader => leader.Kill(Cancellation));
            await Under(group, leaderStays: true, async leader =>
            {
                Signals.Send(leader.ProcessId, Signals.StandStill);
                await Put(AnyBut(group, leader), "elected", "");
                Signals.Send(leader.ProcessId, Signals.Continue);
            });
        }

        await AssertEqualReplicas(group.Servers);
    }

    [Theory]
    [InlineData(ClusterEngine.Raft)]
    [InlineData(ClusterEngine.Postgres)]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Calls_succeed_while_the_connections_between_members_are_reset(ClusterEngine engine)
    {
        var group = await StartThree(engine, hasWires: true, "--election-timeout=5000");
        await AwaitCurrentVersion(group);
        for (var round = 0; round < Tier.Count(quick: 5, full: 20); round++)
        {
            await Under(group, leaderStays: true, _ =>
            {
                group.Servers.ToList().ForEach(server => group.PeerWireOf(server).CloseOpenConnections());
                return Task.CompletedTask;
            });
        }
    }

    [Theory]
    [InlineData(ClusterEngine.Raft)]
    [InlineData(ClusterEngine.Postgres)]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_rolling_restart_fails_no_call_of_a_client_with_several_endpoints(ClusterEngine engine)
    {
        var group = await StartThree(engine);
        await AwaitCurrentVersion(group);
        var (steps, isDone) = (0, false);
        var clients = Task.WhenAll(Enumerable.Range(0, 6).Select(RunClient));
        for (var restart = 0; restart < Tier.Count(quick: 3, full: 12) && !clients.IsCompleted; restart++)
        {
            var (server, needed) = (group.Servers[restart % 3], Volatile.Read(ref steps) + 100);
            await Eventually.Holds("puts succeed", () => Task.FromResult(clients.IsCompleted || steps > needed), Generous, Cancellation);
            Assert.Equal(0, await server.Stop(Cancellation));
            await server.StartAgain(Cancellation);
        }

        Volatile.Write(ref isDone, true);
        await clients;

        // Some connections are idle between two calls, and others always have several in flight.
        async Task RunClient(int number)
        {
            var endpoints = Enumerable.Range(number, 3).Select(i => group.Servers[i % 3].Address).ToList();
            await using var client = new Client.GranaryClient(new Client.GranaryClientOptions
            {
                Endpoints = { endpoints[0], endpoints[1], endpoints[2] },
                CallTimeout = Generous,
            });
            await Task.WhenAll(Enumerable.Range(0, number < 3 ? 1 : 4).Select(async writer =>
            {
                var (key, puts) = ($"{number}/{writer}", 0);
                for (; puts == 0 || !Volatile.Read(ref isDone); puts++, Interlocked.Increment(ref steps))
                {
                    await client.PutAsync(key, "", cancellationToken: Cancellation);
                }

                Assert.Equal(puts, (await client.GetAsync(key, Cancellation))!.Version);
            }));
        }
    }

    private static async Task Under(MemberGroup group, bool leaderStays, Func<Server, Task> fault)
    {
        var leader = await group.AwaitLeader(Generous, Cancellation);
        var (steps, isDone) = (0, false);
        var healthy = group.Servers.Where(server => leaderStays || server != leader);
        var clients = Task.WhenAll(
            from server in healthy
            from step in (Func<Server, ByteString, long, Task>[])[PutAndRead, Increment, GrantLockAndRevoke, AddAndDeleteRole]
            select Repeat(server, step));
        await Progress();
        await fault(leader);
        await Progress();
        Volatile.Write(ref isDone, true);
        await clients;
        await group.Mend(Cancellation);

        async Task Repeat(Server server, Func<Server, ByteString, long, Task> step)
        {
            var key = ByteString.CopyFromUtf8($"{Guid.NewGuid():N}");
            for (var done = 0L; !Volatile.Read(ref isDone); done++, Interlocked.Increment(ref steps))
            {
                await step(server, key, done);
            }
        }

        Task Progress()
        {
            var needed = Volatile.Read(ref steps) + 50;
            return Eventually.Holds("calls succeed", () => Task.FromResult(clients.IsCompleted || steps > needed), Generous, Cancellation);
        }
    }

    private static async Task PutAndRead(Server server, ByteString key, long done)
    {
        var kv = new KV.KVClient(server.Channel);
        var put = await kv.PutAsync(new() { Key = key, PrevKv = true }, Call);
        var read = Assert.Single((await kv.RangeAsync(new() { Key = key }, Call)).Kvs);
        Assert.Equal((done, done + 1, put.Header.Revision), (put.PrevKv?.Version ?? 0, read.Version, read.ModRevision));
    }

    private static async Task Increment(Server server, ByteString key, long done)
    {
        var request = new TxnRequest
        {
            Compare = { new Compare { Key = key, Target = Compare.Types.CompareTarget.Version, Version = done } },
            Success = { new RequestOp { RequestPut = new() { Key = key } }, new RequestOp { RequestRange = new() { Key = key } } },
        };
        var response = await new KV.KVClient(server.Channel).TxnAsync(request, Call);
        Assert.True(response.Succeeded);
        var read = Assert.Single(response.Responses[1].ResponseRange.Kvs);
        Assert.Equal((done + 1, response.Header.Revision), (read.Version, read.ModRevision));
    }

    // A repeated grant, deletion or revocation would have another result.
    private static async Task GrantLockAndRevoke(Server server, ByteString key, long done)
    {
        var (leases, id) = (new Lease.LeaseClient(server.Channel), Random.Shared.NextInt64(1, long.MaxValue));
        Assert.Equal(600, (await leases.LeaseGrantAsync(new() { ID = id, TTL = 600 }, Call)).TTL);
        var held = await new Protos.Concurrency.Lock.LockClient(server.Channel).LockAsync(new() { Name = key, Lease = id }, Call);
        Assert.Equal(1, (await new KV.KVClient(server.Channel).DeleteRangeAsync(new() { Key = held.Key }, Call)).Deleted);
        await leases.LeaseRevokeAsync(new() { ID = id }, Call);
    }

    private static async Task AddAndDeleteRole(Server server, ByteString key, long done)
    {
        var auth = new Auth.AuthClient(server.Channel);
        await auth.RoleAddAsync(new() { Name = key.ToStringUtf8() }, Call);
        await auth.RoleDeleteAsync(new() { Role = key.ToStringUtf8() }, Call);
    }
}
