using Granary.Upgrade.Fixtures;

namespace Granary.Application.Tests.Web;

/// <summary>The states of a release expire at their time, and not before.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class ReleasedExpiryTests
{
    public static TheoryData<string, string> Fixtures => ReleasedShop.Named(Fixture.Expiries);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(Fixtures))]
    public async Task A_state_is_cleared_at_its_time_without_a_call_unless_it_is_extended(string release, string name)
    {
        var fixture = new Fixture(release, name);
        await using var bank = new ReleasedBank(fixture);
        await bank.Start(year: 2075);
        Assert.Equal(fixture.ExpectedContent(), await FixtureExpiries.Read(bank.Instance));

        await bank.Start(year: 2085);
        await AwaitDeletion(bank.Instance, FixtureExpiries.Early);
        Assert.Equal(
            ["early: 0 logins until []", "late: 1 logins until [2090]", "extended: 2 logins until [2090]", "endless: 1 logins until []"],
            await FixtureExpiries.Read(bank.Instance));

        await bank.Instance.Call("open-session", $"{FixtureExpiries.Late}/2110");
        await bank.Start(year: 2100);
        await AwaitDeletion(bank.Instance, FixtureExpiries.Extended);
        Assert.Equal(
            ["early: 0 logins until []", "late: 2 logins until [2110]", "extended: 0 logins until []", "endless: 1 logins until []"],
            await FixtureExpiries.Read(bank.Instance));
    }

    // This reads the store's keys, because a call of the grain would itself clear the state.
    private static async Task AwaitDeletion(ShopInstance bank, string session)
    {
        await Eventually.Holds($"{session} is deleted", async () => await VersionOf(session) == 0, Generous, Cancellation);
        Assert.Equal(1, await VersionOf(FixtureExpiries.Endless));

        Task<long> VersionOf(string key) => bank.VersionOf($"orleans/default/storage/Default/session/session/{key}/state");
    }
}
