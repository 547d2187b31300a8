using Google.Protobuf;
using Granary.Cluster.Tests.Raft;
using Granary.Protos.Admin;
using Grpc.Core;

namespace Granary.Cluster.Tests;

/// <summary>
/// A cluster of the last release is upgraded one member at a time. The old members run a build of that release's commit, because two
/// builds of today's source would agree on a changed wire format.
/// </summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.GitHistory)]
public sealed class LastReleaseTests : RaftTest
{
    private const string SmallLog = "--raft-log-bytes=4MiB";
    private const string? ThisBuild = null;
    private const long LeaseId = 7;
    private const long LeaseTtl = 10_000;

    private readonly Dictionary<string, long> _acknowledged = [];

    private static CallOptions Options => new(deadline: DateTime.UtcNow + Generous, cancellationToken: Cancellation);

    [Fact]
    public async Task Raft_members_are_upgraded_and_exchange_snapshots_in_both_directions()
    {
        var group = NewGroup(SmallLog);
        group.Program = await Releases.Program(Releases.Last, Cancellation);
        await group.Found(3, Cancellation);
        await Upgrade(group);
        Assert.All(group.Servers.Take(2), static server => Assert.Contains("Loaded the snapshot", server.Log, StringComparison.Ordinal));
    }

    [Fact]
    public async Task Raft_members_and_a_witness_are_upgraded_in_either_order()
    {
        var group = NewGroup(SmallLog);
        group.Program = await Releases.Program(Releases.Last, Cancellation);
        group.Prepare(3)[2].Flags.Add("--witness");
        await group.StartAll(Cancellation);
        await Upgrade(group);
    }

    [Fact]
    [Needs(Need.Postgres)]
    public async Task PostgreSQL_members_are_upgraded() =>
        await Upgrade(await StartReleased(ClusterEngine.Postgres, await Releases.Program(Releases.Last, Cancellation)));

    private async Task Upgrade(MemberGroup group)
    {
        var (first, second, third, release) = (group.Servers[0], group.Servers[1], group.Servers[2], group.Program);
        await MoveLeader(group, first);
        await new Lease.LeaseClient(first.Channel).LeaseGrantAsync(new LeaseGrantRequest { ID = LeaseId, TTL = LeaseTtl }, Options);

        // A new follower catches up from an old leader, and then an old follower from a new leader.
        await Restart(group, second, ThisBuild, missedMebibytes: 12);
        await MoveLeader(group, second);
        await Restart(group, first, release, missedMebibytes: 12);

        // A member can go back. The third member, which may be a witness, is then the only new one.
        await Restart(group, second, release);
        await Restart(group, third, ThisBuild);

        // This election needs the votes of both releases.
        await MoveLeader(group, first);
        await first.Kill(Cancellation);
        await Restart(group, first, ThisBuild);
        await Restart(group, second, ThisBuild);
    }

    private async Task Restart(MemberGroup group, Server server, string? program, int missedMebibytes = 0)
    {
        TestContext.Current.TestOutputHelper?.WriteLine($"Restarting {server.Endpoint} with {program ?? "this build"}");
        if (server.IsRunning)
        {
            Assert.Equal(0, await server.Stop(Cancellation));
        }

        var other = Serving(group)[0];
        await WriteMebibytes(other, "large", missedMebibytes);
        await WriteNewKey(other);
        server.Program = program;
        await server.StartAgain(Cancellation);

        foreach (var member in Serving(group))
        {
            await AssertServes(member);
        }

        await AssertEqualReplicas(Serving(group));
    }

    /// <summary>Makes the kinds of calls that a member passes to the leader, or to all other members.</summary>
    private async Task AssertServes(Server server)
    {
        var key = await WriteNewKey(server);
        foreach (var (written, revision) in _acknowledged)
        {
            Assert.Equal(revision, (await Retried(() => Get(server, written)))?.ModRevision);
        }

        var (kv, bytes) = (new KV.KVClient(server.Channel), ByteString.CopyFromUtf8($"{key}/leased"));
        var txn = new TxnRequest { Success = { new RequestOp { RequestPut = new PutRequest { Key = bytes, Lease = LeaseId } } } };
        using (var watch = await OpenWatch.Start(server, bytes.ToStringUtf8()))
        {
            var committed = await Retried(async () => await kv.TxnAsync(txn, Options));
            Assert.True(committed.Succeeded);
            Assert.Contains(committed.Header.Revision, await watch.RevisionsThrough(committed.Header.Revision));
        }

        var leases = new Lease.LeaseClient(server.Channel);
        var timeToLive = new LeaseTimeToLiveRequest { ID = LeaseId, Keys = true };
        Assert.Contains(bytes, (await Retried(async () => await leases.LeaseTimeToLiveAsync(timeToLive, Options))).Keys);
        Assert.Equal(LeaseTtl, await Retried(() => KeepAlive(leases)));
        await Retried(async () => await kv.DeleteRangeAsync(new DeleteRangeRequest { Key = bytes }, Options));
        Assert.Equal(3, (await MembersOf(server)).Count);

        var admin = new KeyspaceAdmin.KeyspaceAdminClient(server.Channel);
        var quota = new LimitSetRequest { Limit = new Limit { Prefix = bytes, MaxKeys = 1 } };
        await Retried(async () => await admin.LimitSetAsync(quota, Options));
        await Eventually.Holds(
            "every member reports its usage",
            async () => (await Retried(async () => await admin.UsageAsync(new UsageRequest(), Options))).Coverage.MissingMembers.Count == 0,
            Generous,
            Cancellation);
    }

    private async Task<string> WriteNewKey(Server server)
    {
        var key = $"key{_acknowledged.Count}";
        _acknowledged[key] = await Write(server, key);
        return key;
    }

    private static async Task<long> KeepAlive(Lease.LeaseClient leases)
    {
        using var call = leases.LeaseKeepAlive(Options);
        await call.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = LeaseId }, Cancellation);
        Assert.True(await call.ResponseStream.MoveNext(Cancellation));
        return call.ResponseStream.Current.TTL;
    }

    private static async Task MoveLeader(MemberGroup group, Server successor)
    {
        await MakeLeader(group, successor);
        await Write(successor, "moved");
    }

    private static List<Server> Serving(MemberGroup group) =>
        [.. group.Servers.Where(static server => server.IsRunning && !server.Flags.Contains("--witness"))];
}
