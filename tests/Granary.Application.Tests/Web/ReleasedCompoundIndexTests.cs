using Granary.Upgrade.Fixtures;

namespace Granary.Application.Tests.Web;

/// <summary>The compound indexes that a release has built stay in effect.</summary>
[Trait(Tier.Name, Tier.Native)]
public sealed class ReleasedCompoundIndexTests
{
    public static TheoryData<string, string> Fixtures => ReleasedShop.Named(Fixture.CompoundIndexes);

    [Theory]
    [MemberData(nameof(Fixtures))]
    public async Task They_need_no_rebuild_stay_unique_and_order_new_entries_among_the_old(string release, string name)
    {
        var fixture = new Fixture(release, name);
        await using var bank = new ReleasedBank(fixture);
        var loans = bank.Instance;
        await bank.Start();

        Assert.Equal(fixture.ExpectedContent(), await FixtureCompoundIndexes.Read(loans));
        var refusal = await Assert.ThrowsAsync<HttpRequestException>(() => loans.Call("save-loan", "hal/NORTH/Open/2022/7.5/2"));
        Assert.StartsWith("UniqueIndexException", refusal.Message, StringComparison.Ordinal);

        await loans.Call("save-loan", "cy/North/Open/2026/50/4");
        await loans.Call("save-loan", "hal/North/Open/2022/7.5/3");
        Assert.Equal("cy bob hal ann", await loans.Call("loans", "newest/North/Open"));
        Assert.Equal("", await loans.Call("loans", "newest/North/Repaid"));
        Assert.Equal("hal", await loans.Call("loans", "number/north/3"));
        Assert.Equal("bob fay hal gus cy", await loans.Call("loans", "balance/Open/-100/100"));
    }
}
