using Grpc.Core;

namespace Granary.Client.Tests;

/// <summary>What the client reports when a write exceeds the store's quota.</summary>
public sealed class FullStoreTests
{
    private const int QuotaBytes = 1 << 20;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(Product.Etcd, true)]
    [InlineData(Product.Granary, false)]
    [Needs(Need.Etcd)]
    public async Task Only_etcd_may_have_applied_a_write_that_exceeds_the_quota(Product product, bool mayHaveHappened)
    {
        await using var server = await Server.Start(product, Cancellation, $"--quota-backend-bytes={QuotaBytes}");
        await using var client = new GranaryClient(server.Address);

        var full = await Assert.ThrowsAsync<GranaryException>(() => client.PutAsync("large", new byte[QuotaBytes], null, Cancellation));

        Assert.Equal((StatusCode.ResourceExhausted, mayHaveHappened), (full.StatusCode, full.MayHaveHappened));
        Assert.Equal(FailureReason.StoreFull, full.Reason);
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task A_campaign_on_a_full_etcd_fails_instead_of_retrying()
    {
        await using var server = await Server.Start(Product.Etcd, Cancellation, $"--quota-backend-bytes={QuotaBytes}");
        await using var client = new GranaryClient(server.Address);

        var campaign = client.CampaignAsync("election", new byte[QuotaBytes], cancellationToken: Cancellation);

        var full = await Assert.ThrowsAsync<GranaryException>(() => campaign.WaitAsync(Generous, Cancellation));
        Assert.Equal(FailureReason.StoreFull, full.Reason);
    }
}
