namespace Granary.Cluster.Tests.Stores;

[Trait(Tier.Name, Tier.Full)]
public sealed class StorePeerUrlTests : StoreTest
{
    [Fact]
    public async Task A_named_store_serves_after_all_members_have_changed_their_peer_URLs()
    {
        await Found(3);
        await Create("a");
        await Write("a", Members[0], "key", "1");
        await Task.WhenAll(Members.Select(static server => server.Kill(Cancellation)));

        Stores.Group.ChangePeerUrls("http");
        await Stores.Group.StartAll(Cancellation);

        await Stores.AwaitReady("a", Cancellation);
        await Write("a", Members[1], "other", "2");
        Assert.Equal("1", await Read("a", Members[2], "key"));
    }
}
