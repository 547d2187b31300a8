namespace Granary.Cluster.Tests;

/// <summary>Neither a start nor a running member depends on the wall clock.</summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.Faketime)]
public sealed class ClockTests : GroupTest
{
    [Fact]
    [Needs(Need.Etcd)]
    public async Task A_member_takes_over_after_its_clock_was_set_back_by_days()
    {
        var group = Own(new RaftGroup(Product.Granary, "--election-timeout=3000"));
        await Task.WhenAll(group.Prepare(2).Select(static server => FakeClock.Set(server, "+0h", Cancellation)));
        await group.StartAll(Cancellation);
        var leader = await group.AwaitLeader(Generous, Cancellation);
        var next = AnyBut(group, leader);
        await FakeClock.Set(next, "-72h", Cancellation);
        await Eventually.Holds(
            "the clock is set back", async () => await FakeClock.Read(next) < DateTimeOffset.UtcNow.AddDays(-2), Generous, Cancellation);

        // The new term activates its grains.
        await Etcdctl(leader, "move-leader", await IdOf(next));
        await Write(next, "a", "1");
        Assert.Equal("1", await Read(leader, "a"));
    }

    [Theory]
    [InlineData(ClusterEngine.Raft)]
    [InlineData(ClusterEngine.Postgres)]
    public async Task A_member_serves_after_each_restart_with_another_clock(ClusterEngine engine)
    {
        var group = await StartThree(engine);
        var member = AnyBut(group, await group.AwaitLeader(Generous, Cancellation));

        // Orleans counts seconds since 2022, in 31 bits. The last two times are outside that range.
        foreach (var hours in (int[])[1, 0, -300_000, 700_000])
        {
            await member.Stop(Cancellation);
            await FakeClock.Set(member, $"{hours:+0;-0;+0}h", Cancellation);
            await member.StartAgain(Cancellation);
            Assert.Equal(hours, Math.Round((await FakeClock.Read(member) - DateTimeOffset.UtcNow).TotalHours));
            await Write(member, "clock", $"{hours}");
        }

        await AssertEqualReplicas(group.Servers);
    }

    [Theory]
    [InlineData(ClusterEngine.Raft)]
    [InlineData(ClusterEngine.Postgres)]
    public async Task Two_of_three_killed_members_serve_after_all_clocks_were_set_back(ClusterEngine engine)
    {
        var group = await StartThree(engine);
        await Write(group.Servers[0], "a", "1");
        await Task.WhenAll(group.Servers.Select(static server => server.Kill(Cancellation)));
        if (group is PostgresGroup { Database: var database })
        {
            await database.Execute("UPDATE granary.silo SET alive_at = alive_at + interval '1 hour'", Cancellation);
        }

        var (first, second) = (group.Servers[0], group.Servers[1]);
        await FakeClock.Set(first, "-1h", Cancellation);
        await FakeClock.Set(second, "-1h", Cancellation);
        await Task.WhenAll(first.StartAgain(Cancellation), second.StartAgain(Cancellation));
        Assert.Equal("1", await Read(second, "a"));
        await AssertEqualReplicas(first, second);
    }
}
