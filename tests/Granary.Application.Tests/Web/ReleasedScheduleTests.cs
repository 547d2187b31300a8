using Granary.Upgrade.Fixtures;
using static Granary.Upgrade.Fixtures.FixtureScheduled;

namespace Granary.Application.Tests.Web;

/// <summary>The items that a release has scheduled arrive at their time, unless they are replaced or canceled.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class ReleasedScheduleTests
{
    public static TheoryData<string, string> Fixtures => ReleasedShop.Named(Fixture.Scheduled);

    [Theory]
    [MemberData(nameof(Fixtures))]
    public async Task Each_item_arrives_once_and_in_the_order_of_the_due_times(string release, string name)
    {
        var fixture = new Fixture(release, name);
        var payments = fixture.ExpectedContent().Select(static line => line.Split(' ')[1]).ToList();
        await using var bank = new ReleasedBank(fixture);
        await bank.Start(year: 2100);

        foreach (var account in Producers)
        {
            Assert.Equal(string.Join(' ', payments), await ReleasedBank.AwaitEntry(bank.Instance, "account", account, payments[^1]));
        }
    }

    [Theory]
    [MemberData(nameof(Fixtures))]
    public async Task Only_the_due_items_arrive_and_the_others_can_be_replaced_or_canceled(string release, string name)
    {
        const string Due = "early early-with-id replacement";
        await using var bank = new ReleasedBank(new Fixture(release, name));
        await bank.Start(year: 2085);
        foreach (var account in Producers)
        {
            Assert.Equal(Due, await ReleasedBank.AwaitEntry(bank.Instance, "account", account, "replacement"));
            Assert.Equal("false", await bank.Instance.Call("cancel", $"{account}?id={EarlyId}"));
            await Schedule(bank.Instance, account, 2095, "new", ReplaceableId);
            await Cancel(bank.Instance, account, CancelableId);
        }

        await bank.Start(year: 2100);

        foreach (var account in Producers)
        {
            Assert.Equal($"{Due} late new last", await ReleasedBank.AwaitEntry(bank.Instance, "account", account, "last"));
        }
    }
}
