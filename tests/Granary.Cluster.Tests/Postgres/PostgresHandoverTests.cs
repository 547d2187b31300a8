using System.Globalization;
using Grpc.Core;

namespace Granary.Cluster.Tests.Postgres;

/// <summary>Planned changes: a leadership transfer, a rolling restart and the removal of a member.</summary>
[Needs(Need.Postgres)]
public sealed class PostgresHandoverTests : PostgresTest
{
    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task Leadership_moves_to_the_member_that_is_named_and_no_call_is_lost()
    {
        // Prevents spontaneous elections, however busy the machine is.
        const string flag = "--election-timeout=20000";
        var first = await Leader(flag);
        Server[] servers = [first, await Follower(flag), await Follower(flag)];
        var members = (await new Protos.Cluster.ClusterClient(first.Channel).MemberListAsync(
            new MemberListRequest { Linearizable = true }, cancellationToken: Cancellation)).Members;
        Assert.Equal(servers.Select(static server => server.MemberName).Order(), members.Select(static member => member.Name).Order());
        ulong IdOf(Server server) => members.Single(member => member.Name == server.MemberName).ID;
        var maintenance = new Maintenance.MaintenanceClient(first.Channel);
        Assert.Equal(
            "etcdserver: not leader",
            (await Assert.ThrowsAsync<RpcException>(async () => await new Maintenance.MaintenanceClient(servers[1].Channel).MoveLeaderAsync(
                new MoveLeaderRequest { TargetID = IdOf(first) }, cancellationToken: Cancellation))).Status.Detail);
        Assert.Equal(
            "etcdserver: bad leader transferee",
            (await Assert.ThrowsAsync<RpcException>(
                async () => await maintenance.MoveLeaderAsync(
                    new MoveLeaderRequest { TargetID = 1 }, cancellationToken: Cancellation))).Status.Detail);
        await maintenance.MoveLeaderAsync(new MoveLeaderRequest { TargetID = IdOf(servers[2]) }, cancellationToken: Cancellation);
        Assert.True(await Database.IsLedBy(servers[2], Cancellation));
        foreach (var server in servers)
        {
            await Put(server, "a", server.MemberName);
            var status = await new Maintenance.MaintenanceClient(server.Channel)
                .StatusAsync(new StatusRequest(), cancellationToken: Cancellation);
            Assert.Equal((IdOf(servers[2]), IdOf(server)), (status.Leader, status.Header.MemberId));
        }

        Assert.Equal(servers[2].MemberName, (await Get(first, "a"))!.Value.ToStringUtf8());

        // The status command reports on all members in one table.
        await servers[1].Stop(Cancellation);
        var refused = await Assert.ThrowsAsync<RpcException>(async () =>
            await new Maintenance.MaintenanceClient(servers[2].Channel)
                .MoveLeaderAsync(new MoveLeaderRequest { TargetID = IdOf(servers[1]) }, cancellationToken: Cancellation));
        Assert.Equal(StatusCode.Unavailable, refused.StatusCode);
        Assert.True(await Database.IsLedBy(servers[2], Cancellation));
        var told = await Tool.Granary(Cancellation, "status", "--endpoint", first.Address);
        Assert.Equal(0, told.ExitCode);
        string LineOf(Server server) => told.All.Split('\n').Last(line => line.Contains(server.MemberName, StringComparison.Ordinal));
        Assert.Contains("follower", LineOf(first), StringComparison.Ordinal);
        Assert.Contains("does not respond", LineOf(servers[1]), StringComparison.Ordinal);
        Assert.Contains("leader", LineOf(servers[2]), StringComparison.Ordinal);
        Assert.Matches($@"leader.* {servers[2].MemberName} \({IdOf(servers[2]):x}\) ", told.Output);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Servers_are_restarted_one_after_the_other_and_no_call_fails_that_is_tried_again()
    {
        Server[] servers = [await Leader(), await Follower(), await Follower()];
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        var written = 0;
        var writers = Enumerable.Range(0, 4).Select(Write).ToList();
        foreach (var server in servers)
        {
            var before = Volatile.Read(ref written);
            await Eventually.Holds(
                "there are writes", () => Task.FromResult(Volatile.Read(ref written) > before + 50), Generous, Cancellation);
            Assert.Equal(0, await server.Stop(Cancellation));
            await server.StartAgain(Cancellation);
        }

        await ending.CancelAsync();
        var last = await Task.WhenAll(writers);
        for (var writer = 0; writer < last.Length; writer++)
        {
            Assert.Equal(
                last[writer].ToString(CultureInfo.InvariantCulture),
                (await Get(servers[writer % servers.Length], $"w{writer}"))!.Value.ToStringUtf8());
        }

        // Retries each number on any server until it is acknowledged. Any error that is not retryable fails the test.
        async Task<int> Write(int writer)
        {
            var number = 0;
            using var server = new RovingChannel(servers, writer);
            while (!ending.IsCancellationRequested)
            {
                number++;
                for (var isDone = false; !isDone;)
                {
                    try
                    {
                        await Put(server.Channel, $"w{writer}", number.ToString(CultureInfo.InvariantCulture));
                        isDone = true;
                        Interlocked.Increment(ref written);
                    }
                    catch (RpcException exception) when (exception.StatusCode == StatusCode.Unavailable)
                    {
                        server.MoveOn();
                        await Task.Delay(TimeSpan.FromMilliseconds(20), Cancellation);
                    }
                }
            }

            return number;
        }
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_removed_member_exits_and_stays_out_until_it_is_added_or_emptied()
    {
        var first = await Leader();
        var second = await Follower();
        var cluster = new Protos.Cluster.ClusterClient(second.Channel);
        var members = (await cluster.MemberListAsync(new MemberListRequest(), cancellationToken: Cancellation)).Members;
        var removed = members.Single(member => member.Name == first.MemberName);
        var left = (await cluster.MemberRemoveAsync(new MemberRemoveRequest { ID = removed.ID }, cancellationToken: Cancellation)).Members;
        Assert.Equal(second.MemberName, Assert.Single(left).Name);
        Assert.Equal(CannotWrite, await first.Ended("it was removed", Cancellation));
        await Leads(second);
        Assert.Contains("permanently removed", (await first.StartExpectingRefusal(Cancellation)).Said, StringComparison.Ordinal);

        var added = (await cluster.MemberAddAsync(
            new MemberAddRequest { PeerURLs = { first.PeerAddress } }, cancellationToken: Cancellation)).Member;
        await first.StartAgain(Cancellation);
        Assert.Equal(
            added.ID,
            (await cluster.MemberListAsync(
                new MemberListRequest(), cancellationToken: Cancellation)).Members.Single(member => member.Name == first.MemberName).ID);
        Assert.Equal(2, await Put(first, "a", "1"));

        await first.Stop(Cancellation);
        await cluster.MemberRemoveAsync(new MemberRemoveRequest { ID = added.ID }, cancellationToken: Cancellation);
        Assert.Contains("permanently removed", (await first.StartExpectingRefusal(Cancellation)).Said, StringComparison.Ordinal);
        Directory.Delete(first.DataDirectory, recursive: true);
        await first.StartAgain(Cancellation);
        Assert.Equal(3, await Put(first, "a", "2"));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_leader_that_stops_gracefully_hands_over_immediately()
    {
        // Far longer than the test's timeout, so the test cannot pass by waiting for it.
        string[] flags = ["--election-timeout=50000", "--heartbeat-interval=100"];
        var first = await Leader(flags);
        var second = await Follower(flags);
        await Put(first, "a", "1");
        Assert.Equal(0, await first.Stop(Cancellation));
        await Leads(second);
        Assert.Equal("1", (await Get(second, "a"))!.Value.ToStringUtf8());
        Assert.Equal(3, await Put(second, "a", "2"));
    }
}
