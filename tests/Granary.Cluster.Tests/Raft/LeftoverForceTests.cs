namespace Granary.Cluster.Tests.Raft;

/// <summary><c>--force-new-cluster</c> in the wrong place loses no write, and yields no second store.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class LeftoverForceTests : RaftTest
{
    private const string Force = "--force-new-cluster";

    [Fact]
    public async Task The_flag_acts_again_only_after_a_start_without_it()
    {
        var group = await Found(3);
        var (survivor, second) = (group.Servers[0], group.Servers[1]);
        await Task.WhenAll(group.Servers.Select(static server => server.Kill(Cancellation)));
        survivor.Flags.Add(Force);
        await survivor.StartAgain(Cancellation);
        await group.Readmit(second, Cancellation);
        await Write(second, "a", "1");
        await Task.WhenAll(survivor.Kill(Cancellation), second.Kill(Cancellation));

        var starting = survivor.StartAgain(Cancellation);
        await Logs(survivor, $"{Force} is ignored");
        await Task.WhenAll(starting, second.StartAgain(Cancellation));
        Assert.Equal(2, (await MembersOf(survivor)).Count);

        await survivor.Kill(Cancellation);
        survivor.Flags.Remove(Force);
        await survivor.StartAgain(Cancellation);
        await Task.WhenAll(survivor.Kill(Cancellation), second.Kill(Cancellation));
        survivor.Flags.Add(Force);
        await survivor.StartAgain(Cancellation);
        Assert.Single(await MembersOf(survivor));
        Assert.Equal("1", await Read(survivor, "a"));
    }

    [Fact]
    public async Task The_flag_is_refused_beside_a_running_voter()
    {
        var group = await Found(3);
        var (forced, second) = (group.Servers[0], group.Servers[1]);
        await forced.Kill(Cancellation);
        await Write(second, "a", "1");

        forced.Flags.Add(Force);
        await AssertRefused(forced, "is running and may have later writes");

        forced.Flags.Remove(Force);
        await forced.StartAgain(Cancellation);
        Assert.Equal("1", await Read(forced, "a"));
    }

    [Fact]
    public async Task New_members_with_the_flag_found_one_cluster()
    {
        var group = await Found(3, Force);

        await Write(group.Servers[0], "a", "1");

        Assert.Equal("1", await Read(group.Servers[2], "a"));
    }

    [Fact]
    public async Task Two_members_that_were_both_forced_do_not_serve_together()
    {
        var group = await Found(3);
        var (first, second) = (group.Servers[0], group.Servers[1]);
        await Task.WhenAll(group.Servers.Select(static server => server.Kill(Cancellation)));
        first.Flags.Add(Force);
        second.Flags.Add(Force);
        await second.StartAgain(Cancellation);
        await second.Kill(Cancellation);
        await first.StartAgain(Cancellation);

        await AssertRefused(second, "each has a store of its own");

        await Write(first, "a", "1");
    }
}
