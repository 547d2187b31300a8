using Granary.Upgrade.Fixtures;
using static Granary.Upgrade.Fixtures.FixtureHandlers;

namespace Granary.Application.Tests.Web;

/// <summary>The backlog and the acknowledgements of a release's handlers stay in effect.</summary>
[Trait(Tier.Name, Tier.Native)]
public sealed class ReleasedHandlerTests
{
    public static TheoryData<string, string> Fixtures => ReleasedShop.Named(Fixture.Handlers);

    [Theory]
    [MemberData(nameof(Fixtures))]
    public async Task Each_waiting_item_takes_effect_once_and_no_acknowledged_one_again(string release, string name)
    {
        await using var bank = new ReleasedBank(new Fixture(release, name));
        await bank.Start();

        foreach (var (account, payments) in Payments)
        {
            // A stream is delivered in order, so nothing of the release can follow the new payment.
            await bank.Instance.Call("pay", $"{account}/new");
            foreach (var book in Books)
            {
                var entries = await ReleasedBank.AwaitEntry(bank.Instance, book, account, "new");
                Assert.Equal($"{book}/{account}: {payments} new", $"{book}/{account}: {entries}");
            }
        }
    }

    [Theory]
    [MemberData(nameof(Fixtures))]
    public async Task The_states_are_those_of_the_release_while_the_waiting_items_still_fail(string release, string name)
    {
        var fixture = new Fixture(release, name);
        await using var bank = new ReleasedBank(fixture);
        bank.Instance.Server.Variables[HoldVariable] = "true";
        await bank.Start();

        Assert.Equal(fixture.ExpectedContent(), await Read(bank.Instance));
    }
}
