using Granary.Upgrade.Fixtures;
using static Granary.Upgrade.Fixtures.FixtureHandles;

namespace Granary.Application.Tests.Web;

/// <summary>The subscriptions to keys of a release continue, from the handles in grain state and from their checkpoints.</summary>
[Trait(Tier.Name, Tier.Native)]
public sealed class ReleasedHandleTests
{
    public static TheoryData<string, string> Fixtures => ReleasedShop.Named(Fixture.Handles, Fixture.HostedHandles);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(Fixtures))]
    public async Task A_stored_handle_resumes_rewinds_to_a_stored_token_and_unsubscribes(string release, string name)
    {
        var fixture = new Fixture(release, name);
        await using var server = ReleasedShop.NewServer();
        var shop = ReleasedShop.Prepare(server, fixture);
        await server.StartAgain(Cancellation);

        var (service, assembly) = name == Fixture.HostedHandles ? ("granary", "Granary.Streams") : ("default", "Granary.Streams.Client");
        var state = Assert.Single(await shop.ReadFolder($"orleans/{service}/storage/Default/prices")).Value.ToStringUtf8();
        Assert.Contains($"KeyStreamHandle, {assembly}\"", state, StringComparison.Ordinal);
        Assert.Contains($"RevisionToken, {assembly}\"", state, StringComparison.Ordinal);

        await shop.AwaitKey($"listed/{PendingPrice}");
        Assert.Equal(fixture.ExpectedContent(), await Read(shop));
        Assert.Equal(1, await shop.VersionOf($"listed/{DeliveredPrice}"));

        await shop.Call("rewind", PriceList);
        await Eventually.Holds(
            "the first price arrives again", async () => await shop.VersionOf($"listed/{DeliveredPrice}") > 1, Generous, Cancellation);

        Assert.StartsWith("0 subscribed", await shop.Call("unfollow", PriceList), StringComparison.Ordinal);
    }

    [Theory]
    [MemberData(nameof(Fixtures))]
    public async Task The_undelivered_changes_of_a_key_and_of_a_key_below_it_reach_their_grain(string release, string name)
    {
        await using var server = ReleasedShop.NewServer();
        var shop = ReleasedShop.Prepare(server, new Fixture(release, name));
        await server.StartAgain(Cancellation);

        await shop.AwaitKey($"billed/{PendingOrder}");
        await shop.AwaitKey($"amended/{PendingOrder}");

        Assert.Equal(1, await shop.VersionOf($"billed/{DeliveredOrder}"));
        Assert.Equal(1, await shop.VersionOf($"amended/{DeliveredOrder}"));
    }
}
