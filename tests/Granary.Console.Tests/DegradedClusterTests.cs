namespace Granary.Console.Tests;

/// <summary>The Cluster view while a member is down.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class DegradedClusterTests(Browser browser) : ConsoleTest(browser)
{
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
