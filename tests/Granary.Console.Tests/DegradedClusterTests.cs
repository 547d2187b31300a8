namespace Granary.Console.Tests;

/// <summary>The Cluster view while a member is down.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class DegradedClusterTests(Browser browser) : ConsoleTest(browser)
{
    private protected override bool Expects(string complaint) => complaint.Contains("status of 503", StringComparison.Ordinal);

    [Fact]
    public async Task Without_a_quorum_the_view_names_the_members_that_are_down()
    {
        await using var group = await RaftGroup.Start(Product.Granary, 3, Cancellation);
        var survivor = await group.AwaitLeader(Generous, Cancellation);
        var others = group.Servers.Where(server => server != survivor).ToList();
        await Task.WhenAll(others.Select(static server => server.Kill(Cancellation)));
        var page = await Blank(Laptop);

        await page.GotoAsync($"{survivor.Address}/console/#/cluster");

        await Assertions.Expect(page.GetByText("This server is unhealthy")).ToContainTextAsync("it has no leader");
        foreach (var member in others)
        {
            await Assertions.Expect(page.GetByText("2 of 3 members do not respond")).ToContainTextAsync(member.MemberName);
        }

        await page.CloseAsync();
    }

    [Fact]
    public async Task The_banner_names_a_dead_member_which_cannot_be_made_leader()
    {
        await using var group = new RaftGroup(Product.Granary, "--election-timeout=5000");
        var witness = group.Prepare(3)[2];
        witness.Flags.Add("--witness");
        await group.StartAll(Cancellation);
        var leader = await group.AwaitLeader(Generous, Cancellation);
        var follower = group.Servers.First(server => server != leader);
        var page = await Blank(Laptop);
        await page.GotoAsync($"{leader.Address}/console/#/cluster");

        await KillAndAssertDegraded(witness);
        await Assertions.Expect(Button(page, "Make leader")).ToHaveCountAsync(1);
        await witness.StartAgain(Cancellation);

        await KillAndAssertDegraded(follower);
        await Assertions.Expect(Button(page, "Make leader")).ToHaveCountAsync(0);
        await page.CloseAsync();

        async Task KillAndAssertDegraded(Server member)
        {
            await Assertions.Expect(page.Locator("p.good")).ToContainTextAsync("This server is healthy");
            await member.Kill(Cancellation);
            await Assertions.Expect(page.GetByText($"1 of 3 members does not respond ({member.MemberName})")).ToBeVisibleAsync();
            await Assertions.Expect(page.Locator("p.good")).ToHaveCountAsync(0);
        }
    }
}
