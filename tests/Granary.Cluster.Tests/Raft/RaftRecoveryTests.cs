namespace Granary.Cluster.Tests.Raft;

/// <summary>The ways back after the loss of the quorum.</summary>
public sealed class RaftRecoveryTests : RaftTest
{
    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_survivor_is_forced_into_a_new_cluster_that_keeps_the_old_members_out_and_grows_again()
    {
        var group = await Found(3);
        var (survivor, lost) = (group.Servers[0], group.Servers[1]);
        await Write(survivor, "a", "1");
        await Read(survivor, "a");
        var (index, lostId) = ((await StatusOf(survivor)).RaftIndex, await IdOf(lost));
        await Task.WhenAll(group.Servers.Select(static server => server.Kill(Cancellation)));

        survivor.Flags.Add("--force-new-cluster");
        await survivor.StartAgain(Cancellation);
        Assert.Matches($@"up to index {index}\. It discards every later write.*member {lost.MemberName} \({lostId}\)", survivor.Log);
        Assert.Equal("1", await Read(survivor, "a"));
        Assert.Equal(survivor.MemberName, Assert.Single(await MembersOf(survivor)).Name);
        await Write(survivor, "b", "2");

        survivor.Flags.Remove("--force-new-cluster");
        await survivor.Kill(Cancellation);
        await survivor.StartAgain(Cancellation);
        await AssertRefused(lost, "permanently removed");
        await group.Readmit(lost, Cancellation);
        Assert.Equal(("1", "2"), (await Read(lost, "a"), await Read(lost, "b")));
    }

    [Fact]
    [Needs(Need.Etcd)]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_snapshot_is_restored_into_three_members_and_one_with_other_data_is_rejected()
    {
        await using var source = await Server.Start(Product.Etcd, Cancellation);
        var (older, newer) = (Path.Combine(source.Home, "older.db"), Path.Combine(source.Home, "newer.db"));
        await Put(source, "a", "1");
        await Etcdctl(source, "snapshot", "save", older);
        var revision = await Put(source, "a", "2");
        await Etcdctl(source, "lease", "grant", "1000");
        await Etcdctl(source, "user", "add", "someone:password");
        await Etcdctl(source, "snapshot", "save", newer);

        var group = NewGroup();
        var odd = group.Prepare(3)[2];
        foreach (var server in group.Servers)
        {
            await Restore(server, server == odd ? older : newer);

            // The data directory has the members.
            server.Flags.Remove($"--initial-cluster={group.InitialCluster}");
        }

        var waiting = odd.StartAgain(Cancellation);
        await Task.WhenAll(group.Servers.Take(2).Select(static server => server.StartAgain(Cancellation)));
        await Logs(odd, "cluster ID mismatch");
        Signals.TrySend(odd.ProcessId, GranaryProgram.StopSignal);
        await Assert.ThrowsAsync<InvalidOperationException>(() => waiting);

        Directory.Delete(odd.DataDirectory, recursive: true);
        await Restore(odd, newer);
        await odd.StartAgain(Cancellation);
        Assert.Equal(revision, (await Get(odd, "a"))!.ModRevision);
        await AssertEqualReplicas(group.Servers);

        // The log does not have the restored data, so a new member needs a snapshot.
        Assert.Equal("2", await Read(await group.Grow(Cancellation), "a"));

        async Task Restore(Server server, string file)
        {
            var run = await Tool.Granary(
                Cancellation, "snapshot", "restore", file, $"--data-dir={server.DataDirectory}", $"--name={server.MemberName}",
                $"--initial-cluster={group.InitialCluster}",
                $"--initial-advertise-peer-urls={group.PeerUrlOf(server)}");
            Assert.True(run.ExitCode == 0, run.All);
        }
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_single_server_is_not_converted_with_a_list_that_lacks_it()
    {
        var group = await Found(1);
        var single = group.Servers[0];
        await Write(single, "a", "1");
        await single.Kill(Cancellation);

        single.Flags.Add("--initial-cluster=other=http://127.0.0.1:1,third=http://127.0.0.1:2");
        await AssertRefused(single, "couldn't find local name");
        Assert.False(Directory.Exists(Path.Combine(single.DataDirectory, "raft")));
        single.Flags.RemoveAt(single.Flags.Count - 1);
        single.Flags.Add("--engine=raft");
        await single.StartAgain(Cancellation);
        Assert.Equal("1", await Read(single, "a"));
    }
}
