using Microsoft.VisualBasic.FileIO;

namespace Granary.Cluster.Tests.Raft;

/// <summary>A changed <c>--initial-cluster</c> grows or moves a cluster, and never yields a second store.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class ListedMemberTests : RaftTest
{
    private const string Waits = "--initial-cluster-wait=1h";

    [Theory]
    [InlineData("embedded")]
    [InlineData("raft")]
    public async Task A_single_server_with_another_name_and_URL_is_joined_by_members_that_started_first(string engine)
    {
        var group = NewGroup(Waits);
        var first = group.Prepare(3)[0];
        await WriteAlone(first, "1", $"--engine={engine}");

        var joining = Task.WhenAll(group.Servers.Skip(1).Select(static server => server.StartAgain(Cancellation)));
        await Task.WhenAll(group.Servers.Skip(1).Select(server => Logs(server, $"{first.MemberName} may have a store")));
        await first.StartAgain(Cancellation);
        await joining;

        await AssertVoters(group, 3);
        var storedUrls = (await MembersOf(first)).SelectMany(static member => member.PeerURLs);
        Assert.Equal(group.Servers.Select(group.PeerUrlOf).Order(), storedUrls.Order());
        await Task.WhenAll(group.Servers.Select(static server => server.Kill(Cancellation)));
        await Task.WhenAll(group.Servers.Skip(1).Select(static server => server.StartAgain(Cancellation)));
        Assert.Equal("1", await Read(group.Servers[2], "a"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Growth_continues_after_a_kill_of_all(bool hasRegistered)
    {
        var group = NewGroup(Waits);
        var (first, second) = (group.Prepare(3)[0], group.Servers[1]);
        await WriteAlone(first, "1");
        await first.StartAgain(Cancellation);

        // The second member can call the first, but receives no log.
        group.PeerWireOf(second).Set(TcpProxy.Wire.Silent);
        var joining = second.StartAgain(Cancellation);
        await Eventually.Holds("it has joined so far", HasJoined, Extended, Cancellation);
        Signals.TrySend(second.ProcessId, Signals.Kill);
        await first.Kill(Cancellation);
        await Assert.ThrowsAsync<InvalidOperationException>(() => joining);
        group.PeerWireOf(second).Reconnect();

        await group.StartAll(Cancellation);
        await AssertVoters(group, 3);
        Assert.Equal("1", await Read(second, "a"));

        async Task<bool> HasJoined() =>
            hasRegistered ? (await MembersOf(first)).Count == 2 : Directory.Exists(Path.Combine(second.DataDirectory, "raft"));
    }

    [Theory]
    [InlineData("embedded", false)]
    [InlineData("raft", false)]
    [InlineData("embedded", true)]
    public async Task A_directory_from_before_the_growth_ends_when_it_meets_the_others(string engine, bool startsFirst)
    {
        var group = NewGroup(Waits);
        var (first, others) = (group.Prepare(3)[0], group.Servers.Skip(1).ToList());
        var old = Path.Combine(first.Home, "old");
        await WriteAlone(first, "1", $"--engine={engine}");
        FileSystem.CopyDirectory(first.DataDirectory, old);
        await group.StartAll(Cancellation);
        await AssertVoters(group, 3);
        await Write(first, "a", "2");
        await Task.WhenAll(group.Servers.Take(startsFirst ? 3 : 1).Select(static server => server.Kill(Cancellation)));
        Directory.Delete(first.DataDirectory, recursive: true);
        Directory.Move(old, first.DataDirectory);

        if (startsFirst)
        {
            await first.StartAgain(Cancellation);
            await Task.WhenAll(others.Select(static server => server.StartAgain(Cancellation)));
            await first.Ended("it has met the others", Cancellation);
        }

        await AssertRefused(first, "from before the cluster grew", "etcdctl member remove");
        Assert.Equal("2", await Read(others[0], "a"));
    }

    [Fact]
    public async Task Three_members_grow_to_five_once_one_of_them_lists_the_others()
    {
        var group = await Found(3);
        var first = group.Servers[0];
        await Write(first, "a", "1");
        var added = group.Prepare(2);
        var joining = group.StartAll(Cancellation);
        await Task.WhenAll(added.Select(static server => Logs(server, "does not list this member: restart it")));

        await first.Stop(Cancellation);
        first.Flags.Add($"--initial-cluster={group.InitialCluster}");
        await first.StartAgain(Cancellation);
        await joining;

        await AssertVoters(group, 5);
        Assert.Equal("1", await Read(added[1], "a"));
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task A_removed_member_that_is_still_listed_stays_out()
    {
        var group = await Found(1);
        var (first, second) = (group.Servers[0], await group.Grow(Cancellation));
        await Etcdctl(first, "member", "remove", await IdOf(second));
        await second.Ended("its removal", Cancellation);
        await first.Stop(Cancellation);
        first.Flags.Add($"--initial-cluster={group.InitialCluster}");
        await first.StartAgain(Cancellation);

        Directory.Delete(second.DataDirectory, recursive: true);
        second.Flags.Add("--initial-cluster-state=new");
        await AssertRefused(second, "permanently removed", "etcdctl member add");
        Assert.Single(await MembersOf(first));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_listed_server_with_a_store_of_its_own_is_refused(bool isCopy)
    {
        var group = NewGroup();
        var (first, second) = (group.Prepare(3)[0], group.Servers[1]);
        await WriteAlone(first, "1");
        if (isCopy)
        {
            FileSystem.CopyDirectory(first.DataDirectory, second.DataDirectory);
        }

        await WriteAlone(second, "2");
        await first.StartAgain(Cancellation);

        await AssertRefused(second, first.MemberName, second.MemberName, "each has a store of its own");
        Assert.Equal("1", await Read(first, "a"));
    }

    [Fact]
    public async Task Two_members_that_lost_their_disks_wait_for_the_third_and_name_the_way_back()
    {
        var group = await Found(3, Waits);
        var (survivor, lost) = (group.Servers[0], group.Servers.Skip(1).ToList());
        await Write(survivor, "a", "1");
        await Task.WhenAll(group.Servers.Select(static server => server.Kill(Cancellation)));
        lost.ForEach(static server => Directory.Delete(server.DataDirectory, recursive: true));

        var refusals = Task.WhenAll(lost.Select(static server => AssertRefused(server, "bootstrapped", "--force-new-cluster")));
        await Task.WhenAll(lost.Select(server => Logs(server, $"this member has no data, and {survivor.MemberName} may have a store")));
        var waiting = survivor.StartAgain(Cancellation);
        await refusals;
        Signals.TrySend(survivor.ProcessId, Signals.Kill);
        await Assert.ThrowsAsync<InvalidOperationException>(() => waiting);

        survivor.Flags.Add("--force-new-cluster=true");
        await survivor.StartAgain(Cancellation);
        await group.Readmit(lost[0], Cancellation);
        Assert.Equal("1", await Read(lost[0], "a"));
    }

    [Fact]
    public async Task A_store_that_was_created_after_the_wait_and_the_original_both_name_the_way_back()
    {
        var group = await Found(3, "--initial-cluster-wait=1s");
        var (survivor, lost) = (group.Servers[0], group.Servers.Skip(1).ToList());
        await Task.WhenAll(group.Servers.Select(static server => server.Kill(Cancellation)));
        lost.ForEach(static server => Directory.Delete(server.DataDirectory, recursive: true));
        await Task.WhenAll(lost.Select(static server => server.StartAgain(Cancellation)));
        Assert.Contains(lost, server => server.Log.Contains($"empty store: there was no response from {survivor.MemberName}"));

        var waiting = survivor.StartAgain(Cancellation);
        await Task.WhenAll(group.Servers.Select(static server => Logs(server, "a second store: to keep the data")));
        Signals.TrySend(survivor.ProcessId, Signals.Kill);
        await Assert.ThrowsAsync<InvalidOperationException>(() => waiting);
    }

    [Theory]
    [InlineData("http")]
    [InlineData("https")]
    [Needs(Need.Etcd)]
    public async Task Members_that_all_change_their_URLs_find_each_other_by_the_list(string scheme)
    {
        var group = await Found(3);
        var first = group.Servers[0];
        await Write(first, "a", "1");
        var id = await IdOf(first);
        await Task.WhenAll(group.Servers.Select(static server => server.Stop(Cancellation)));

        var url = group.ChangePeerUrls(scheme)[first];
        await group.StartAll(Cancellation);
        Assert.Equal("1", await Read(first, "a"));
        Assert.Contains($"`etcdctl member update {id} --peer-urls={url}`", first.Log, StringComparison.Ordinal);
        await Etcdctl(first, "member", "update", id, $"--peer-urls={url}");
    }

    [Fact]
    public async Task A_copy_of_a_running_members_directory_starts_only_as_a_store_of_its_own()
    {
        var group = await Found(3);
        var original = group.Servers[2];
        await Write(original, "a", "1");
        await using var copy = Server.NotStarted(Product.Granary);
        copy.Flags.Add($"--listen-peer-urls={copy.PeerAddress}");
        copy.Flags.Add($"--initial-advertise-peer-urls={copy.PeerAddress}");
        await original.Stop(Cancellation);
        FileSystem.CopyDirectory(original.DataDirectory, copy.DataDirectory);
        await original.StartAgain(Cancellation);

        var (_, log) = await copy.StartExpectingRefusal(Cancellation);

        Assert.Contains($"is a copy of that of {original.MemberName}", log, StringComparison.Ordinal);
        copy.Flags.Add("--force-new-cluster");
        await copy.StartAgain(Cancellation);
        await Write(copy, "a", "2");
        Assert.Equal("1", await Read(original, "a"));
        await AssertVoters(group, 3);
    }

    [Fact]
    public async Task A_single_member_with_a_new_URL_serves_and_names_the_update()
    {
        var single = (await Found(1, "--engine=raft")).Servers[0];
        var url = $"http://127.0.0.1:{LoopbackPorts.Take()}";
        await single.Stop(Cancellation);
        single.Flags.Add($"--listen-peer-urls={url}");
        single.Flags.Add($"--initial-advertise-peer-urls={url}");

        await single.StartAgain(Cancellation);

        Assert.Contains($"`etcdctl member update {await IdOf(single)} --peer-urls={url}`", single.Log, StringComparison.Ordinal);
    }

    // Runs a member once as a server with the default name, and a peer URL of its own.
    private static async Task WriteAlone(Server server, string value, string engine = "--engine=embedded")
    {
        var url = $"http://127.0.0.1:{LoopbackPorts.Take()}";
        string[] flags =
        [
            engine, "--name=default", $"--initial-cluster=default={url}", $"--listen-peer-urls={url}",
            $"--initial-advertise-peer-urls={url}",
        ];
        Array.ForEach(flags, server.Flags.Add);
        await server.StartAgain(Cancellation);
        await Write(server, "a", value);
        await server.Kill(Cancellation);
        Array.ForEach(flags, flag => server.Flags.Remove(flag));
    }

    private static async Task AssertVoters(RaftGroup group, int count)
    {
        var leader = await group.AwaitLeader(Generous, Cancellation);
        Assert.Equal(count, await RaftGroup.Metric(leader, "granary_raft_voters", Cancellation));
        Assert.Equal(count, (await MembersOf(leader)).Count);
        await AssertEqualReplicas(group.Servers);
    }
}
