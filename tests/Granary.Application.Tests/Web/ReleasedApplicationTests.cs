using Granary.Upgrade.Fixtures;

namespace Granary.Application.Tests.Web;

/// <summary>Today's <c>UseGranary()</c> opens the <c>.granary</c> of every release, and delivers what is waiting in it.</summary>
[Trait(Tier.Name, Tier.Native)]
public sealed class ReleasedApplicationTests
{
    public static TheoryData<string> FixtureReleases =>
        [.. Fixture.All.Where(static fixture => fixture.Name == Fixture.WebApplication).Select(static fixture => fixture.Release)];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(FixtureReleases))]
    public async Task The_state_dead_letters_backlog_and_subscriptions_of_a_release_stay_in_effect(string release)
    {
        var fixture = new Fixture(release, Fixture.WebApplication);
        await using var server = TestSupport.Server.NotStarted(Product.Granary, FixtureFlags.Embedded);
        fixture.ExtractTo(server.Home);
        var shop = FixtureWebShop.AsShop(server, ShopCluster.Program, Cancellation);
        await server.StartAgain(Cancellation);

        Assert.Equal(fixture.ExpectedContent(), await FixtureWebShop.Read(shop));
        Assert.Equal("3", await shop.Call("add", FixtureShop.ChunkedCart));
        await shop.AwaitTick(FixtureShop.RemindedCart);
        await shop.AwaitOrder(FixtureShop.PendingOrder);
        await shop.AwaitKey($"noted/{FixtureWebShop.PendingAddress}");
        await shop.AwaitKey($"visited/{FixtureWebShop.PendingStop}");
        await Eventually.Holds("the parcels arrive in order", HaveParcelsArrived, Generous, Cancellation);
        Assert.Equal(1, await shop.VersionOf($"shipped/{FixtureShop.DeliveredOrder}"));
        Assert.Equal(1, await shop.VersionOf($"visited/{FixtureWebShop.DeliveredStop}"));

        async Task<bool> HaveParcelsArrived() => await shop.Call("parcels", FixtureWebShop.ParcelStream) == $"{FixtureWebShop.Parcels}";
    }
}
