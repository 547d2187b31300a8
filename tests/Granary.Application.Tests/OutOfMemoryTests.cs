using Granary.Upgrade.Fixtures;

namespace Granary.Application.Tests;

/// <summary>An application that exhausts the heap keeps its process, and its grains save if the store cannot continue.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class OutOfMemoryTests : IAsyncDisposable
{
    private const string Restarting = "briefly run out of memory";

    private readonly TestSupport.Server _server = TestSupport.Server.NotStarted(Product.Granary, "--engine=embedded");

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask DisposeAsync()
    {
        TestContext.Current.TestOutputHelper?.WriteLine(_server.Log);
        await _server.DisposeAsync();
    }

    [Fact]
    public async Task A_store_that_may_be_damaged_is_replaced_each_time_while_the_application_keeps_running()
    {
        var shop = await StartAndExhaust("by-request");
        await AwaitRestarts(1);
        Assert.Equal("2", await shop.Call("add", "a"));

        await Assert.ThrowsAsync<HttpRequestException>(() => shop.Call("exhaust", "by-request"));

        await AwaitRestarts(2);
        Assert.Equal("3", await shop.Call("add", "a"));
        Assert.Equal(0, await _server.Stop(Cancellation));

        Task AwaitRestarts(int count) => Eventually.Holds(
            "the store restarts", () => Task.FromResult(_server.Log.Split(Restarting).Length > count), Generous, Cancellation);
    }

    [Fact]
    public async Task If_the_heap_stays_full_the_grains_save_before_the_exit()
    {
        var shop = await StartAndExhaust("by-leak");

        Assert.Equal(74, await _server.Ended("its heap was exhausted", Cancellation));
        Assert.Contains("out of memory", _server.Log, StringComparison.Ordinal);
        await _server.StartAgain(Cancellation);
        Assert.Equal(1, await shop.Count("a"));
    }

    private async Task<ShopInstance> StartAndExhaust(string way)
    {
        var shop = FixtureWebShop.AsShop(_server, ShopCluster.Program, Cancellation);
        _server.Variables["DOTNET_GCHeapHardLimit"] = $"{512 << 20:x}";
        await _server.StartAgain(Cancellation);
        await shop.Call("add-unsaved", "a");

        var failure = await Assert.ThrowsAsync<HttpRequestException>(() => shop.Call("exhaust", way));
        Assert.StartsWith(nameof(OutOfMemoryException), failure.Message, StringComparison.Ordinal);
        return shop;
    }
}
