using Granary.Upgrade.Fixtures;

namespace Granary.Application.Tests.Web;

/// <summary>Today's <c>UseGranary()</c> opens the application data of every release, and delivers what is waiting in it.</summary>
[Trait(Tier.Name, Tier.Native)]
public sealed class ReleasedApplicationTests
{
    public static TheoryData<string, string> Hosted => ReleasedShop.Named(Fixture.Application);

    public static TheoryData<string, string> Web => ReleasedShop.Named(Fixture.WebApplication);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(Hosted))]
    public async Task An_application_from_the_silo_of_the_store_keeps_its_state_reminders_and_subscriptions(string release, string name)
    {
        var fixture = new Fixture(release, name);
        await using var server = ReleasedShop.NewServer();
        var shop = ReleasedShop.Prepare(server, fixture);

        // These fixtures have no undelivered change below the key of an order. The plain server adds one, and delivers nothing.
        server.Program = null;
        await server.StartAgain(Cancellation);
        await shop.Order($"{FixtureShop.PendingOrder}/state");
        await server.Stop(Cancellation);
        server.Program = ShopCluster.Program;
        await server.StartAgain(Cancellation);

        Assert.Equal(fixture.ExpectedContent(), await FixtureShop.Read(shop));
        Assert.Equal("3", await shop.Call("add", FixtureShop.ChunkedCart));
        await shop.AwaitTick(FixtureShop.RemindedCart);
        await shop.AwaitOrder(FixtureShop.PendingOrder);
        await shop.AwaitKey($"amended/{FixtureShop.PendingOrder}");
        Assert.Equal(1, await shop.VersionOf($"shipped/{FixtureShop.DeliveredOrder}"));
    }

    [Fact]
    public async Task Such_an_application_does_not_start_empty_with_the_default_ServiceId()
    {
        await using var server = ReleasedShop.NewServer();
        ReleasedShop.Prepare(server, Fixture.All.First(static fixture => fixture.Name == Fixture.Application));
        server.Variables.Remove("Orleans__ServiceId");

        var (_, output) = await server.StartExpectingRefusal(Cancellation);

        Assert.Contains("The store has state for \"granary\"", output, StringComparison.Ordinal);
    }

    [Theory]
    [MemberData(nameof(Web))]
    public async Task The_state_dead_letters_backlog_and_subscriptions_of_a_release_stay_in_effect(string release, string name)
    {
        var fixture = new Fixture(release, name);
        await using var server = ReleasedShop.NewServer();
        var shop = ReleasedShop.Prepare(server, fixture);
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
