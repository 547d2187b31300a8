using Granary.Upgrade.Fixtures;

namespace Granary.Application.Tests.Web;

/// <summary>The indexes that a release has built, and the items of its outbox, stay in effect.</summary>
[Trait(Tier.Name, Tier.Native)]
public sealed class ReleasedIndexTests
{
    public static TheoryData<string, string> Fixtures => ReleasedShop.Named(Fixture.Indexes);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(Fixtures))]
    public async Task The_indexes_respond_and_stay_unique_and_the_outbox_items_arrive(string release, string name)
    {
        var fixture = new Fixture(release, name);
        await using var server = ReleasedShop.NewServer();
        var shop = ReleasedShop.Prepare(server, fixture);
        server.Variables[FixtureIndexes.Variable] = "true";
        await server.StartAgain(Cancellation);

        // The indexes of 0.2.0-alpha.0.1373 are built again, and its entries stay for a rollback.
        var content = await FixtureIndexes.Read(shop);
        var isRebuilt = release.EndsWith("9241692", StringComparison.Ordinal);
        Assert.Equal(fixture.ExpectedContent(), isRebuilt ? content.Intersect(fixture.ExpectedContent()) : content);
        foreach (var customer in FixtureIndexes.Customers)
        {
            await Eventually.Holds("its parcel arrives", async () => await shop.Call("parcels", customer) == "1", Generous, Cancellation);
        }

        var refusal = await Assert.ThrowsAsync<HttpRequestException>(() => shop.Call("register", "dan/ann@example.com"));
        Assert.StartsWith("UniqueIndexException", refusal.Message, StringComparison.Ordinal);

        await shop.Call("register", "ann/other@example.com,new");
        await shop.Call("register", "eve/ann@example.com,gold");
        Assert.Equal("eve", await shop.Call("find", "email/ann@example.com"));
        Assert.Equal("bob eve", await shop.Call("find", "tag/gold"));
    }
}
