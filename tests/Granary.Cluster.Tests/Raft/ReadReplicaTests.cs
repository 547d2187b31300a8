using Granary.TestSupport;

namespace Granary.Cluster.Tests.Raft;

public sealed class ReadReplicaTests : RaftTest
{
    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    [Needs(Need.Etcd)]
    public async Task A_replica_adds_itself_and_serves_every_call_through_a_leader_change()
    {
        var group = await Found(3);
        await Write(group.Servers[0], "earlier", "1");
        var replica = group.PrepareReadReplica();
        await replica.StartAgain(Cancellation);
        await AwaitCurrentVersion(group);
        var leader = await group.AwaitLeader(Generous, Cancellation);

        Assert.True((await StatusOf(replica)).IsLearner);
        Assert.Equal("1", await Read(replica, "earlier"));
        Assert.Contains("held", await Etcdctl(replica, "lock", "name", "echo", "held"), StringComparison.Ordinal);
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        (await http.GetAsync($"{replica.Address}/readyz", Cancellation)).EnsureSuccessStatusCode();

        using var watch = await OpenWatch.Start(replica, "key");
        var revisions = new List<long>();
        for (var i = 0; i < 50; i++)
        {
            revisions.Add(await Put(leader, "key", $"{i}"));
            Assert.Equal(revisions[^1], (await Get(replica, "key"))!.ModRevision);
        }

        await leader.Kill(Cancellation);
        revisions.Add(await Put(replica, "key", "after"));
        Assert.Equal(revisions, await watch.RevisionsThrough(revisions[^1]));
        Assert.NotEqual(replica, await group.AwaitLeader(Generous, Cancellation));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Etcd)]
    public async Task Replicas_that_are_down_do_not_stop_writes_and_return_with_or_without_their_data()
    {
        var group = await Found(1, "--engine=raft");
        var (voter, kept, wiped) = (group.Servers[0], group.PrepareReadReplica(), group.PrepareReadReplica());
        await group.StartAll(Cancellation);
        var (keptId, wipedId) = (await IdOf(kept), await IdOf(wiped));

        await Task.WhenAll(kept.Kill(Cancellation), wiped.Kill(Cancellation));
        await Put(voter, "key", "without replicas");
        Directory.Delete(wiped.DataDirectory, recursive: true);
        await group.StartAll(Cancellation);

        await AssertEqualReplicas(group.Servers);
        Assert.Equal(keptId, await IdOf(kept));
        Assert.NotEqual(wipedId, await IdOf(wiped));
        Assert.Equal(3, (await MembersOf(voter)).Count);

        await kept.Stop(Cancellation);
        await Etcdctl(voter, "member", "remove", keptId);
        await AssertRefused(kept, "permanently removed", "To rejoin, start with an empty data directory");

        // The default of one learner is still available.
        await Etcdctl(voter, "member", "add", "learner", "--learner", $"--peer-urls={group.PeerUrlOf(kept)}");
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Etcd)]
    public async Task A_single_server_gets_a_replica_through_a_learner_which_can_be_promoted()
    {
        var group = await Found(1);
        var (single, replica) = (group.Servers[0], group.PrepareReadReplica());
        await Etcdctl(single, "member", "add", replica.MemberName, "--learner", $"--peer-urls={group.PeerUrlOf(replica)}");
        await replica.StartAgain(Cancellation);
        await AssertEqualReplicas(replica, single);

        await Etcdctl(single, "member", "promote", await IdOf(replica));
        await replica.Stop(Cancellation);
        await replica.StartAgain(Cancellation);

        Assert.Equal([false, false], (await MembersOf(replica)).Select(member => member.IsLearner));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_replica_is_refused_with_the_URL_of_a_voter_or_without_a_voter_to_ask()
    {
        var group = await Found(1, "--engine=raft");
        var replica = group.PrepareReadReplica();

        replica.Flags.Add($"--initial-advertise-peer-urls={group.PeerUrlOf(group.Servers[0])}");
        await AssertRefused(replica, "already has the peer URL");

        replica.Flags.Remove(replica.Flags.Single(flag => flag.StartsWith("--initial-cluster=", StringComparison.Ordinal)));
        await AssertRefused(replica, "--read-replica needs --initial-cluster");
        Assert.Single(await MembersOf(group.Servers[0]));
    }
}
