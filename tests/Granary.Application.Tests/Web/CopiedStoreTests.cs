using Granary.Client;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.VisualBasic.FileIO;

namespace Granary.Application.Tests.Web;

/// <summary>A copy of a store has the original's membership table. Its silos must form a cluster of their own.</summary>
public sealed class CopiedStoreTests : WebTest
{
    private const string Origins = "orleans/default/membership/origins/";

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_restored_store_stays_apart_from_the_running_original(bool isOfEarlierRelease)
    {
        var original = await Start();
        var diskless = await Start($"ConnectionStrings:granary={StoreUrl}");
        await Cart(original, "a").Add();
        if (isOfEarlierRelease)
        {
            await StoreOf(original).DeleteAsync(KeyRange.Prefix(Origins), cancellationToken: Cancellation);
        }

        await Restore(original, "restored");
        var copy = await StartCopy("restored");

        await AssertApart(original, copy);
        await Stop(diskless);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(3)]
    public async Task A_copied_disk_with_the_same_IDs_stays_apart_from_the_originals_other_silos(int failedResponses)
    {
        var original = await Start("Granary:DataDir=data");
        var failures = 0;
        var diskless = await Start(silo => silo.UseGranary().AddIncomingGrainCallFilter(Fail), $"ConnectionStrings:granary={StoreUrl}");
        await Cart(original, "a").Add();
        await Stop(original);
        FileSystem.CopyDirectory(Path.Combine(ContentRoot, "data"), Path.Combine(ContentRoot, "copied"));
        original = await Start("Granary:DataDir=data");
        failures = failedResponses;

        var copy = await StartCopy("copied");

        await AssertApart(original, copy);
        await Stop(diskless);

        Task Fail(IIncomingGrainCallContext call) =>
            call.MethodName == "HasOriginOf" && failures-- > 0 ? throw new TimeoutException() : call.Invoke();
    }

    [Fact]
    public async Task A_restore_retires_the_silos_that_are_gone_without_probing_them()
    {
        var original = await Start();
        var diskless = await Start($"ConnectionStrings:granary={StoreUrl}");
        await Restore(original, "restored");
        await Stop(diskless);
        await Stop(original);

        var copy = await StartCopy("restored");

        Assert.Equal(1, ActiveSilos(copy));
        Assert.Contains(Log.Messages, static message => message.Contains("This store is a copy", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_start_deletes_only_old_origins_that_have_no_row()
    {
        var app = await Start();
        var store = StoreOf(app);
        await store.PutAsync($"{Origins}127.0.0.1:1@1", Origin(DateTime.UtcNow.AddDays(-2)), cancellationToken: Cancellation);
        await store.PutAsync($"{Origins}127.0.0.1:2@1", Origin(DateTime.UtcNow), cancellationToken: Cancellation);

        var second = await Start($"ConnectionStrings:granary={StoreUrl}");

        Assert.Null(await store.GetAsync($"{Origins}127.0.0.1:1@1", Cancellation));
        Assert.Equal(3, (await store.RangeAsync(KeyRange.Prefix(Origins), cancellationToken: Cancellation)).Count);
        Assert.Equal(2, ActiveSilos(second));
        await Stop(second);

        static string Origin(DateTime start) => $$"""{"Store":"1","StartTime":"{{start:O}}"}""";
    }

    private static int ActiveSilos(WebApplication app) => app.Services.GetRequiredService<IClusterMembershipService>()
        .CurrentSnapshot.Members.Values.Count(static member => member.Status == SiloStatus.Active);

    private static async Task AssertApart(WebApplication original, WebApplication copy)
    {
        Assert.Equal(1, ActiveSilos(copy));
        Assert.Equal(2, await Cart(copy, "a").Add());
        Assert.Equal(3, await Cart(copy, "a").Add());
        Assert.Equal(2, await Cart(original, "a").Add());
        Assert.Equal(2, ActiveSilos(original));
    }

    private Task<WebApplication> StartCopy(string directory) =>
        Start($"Granary:DataDir={directory}", $"Granary:ListenClientUrls=http://127.0.0.1:{LoopbackPorts.Take()}");

    private async Task Restore(WebApplication original, string directory)
    {
        var snapshot = Path.Combine(ContentRoot, "snapshot.db");
        await using (var file = File.Create(snapshot))
        {
            await foreach (var chunk in StoreOf(original).SnapshotAsync(Cancellation))
            {
                await file.WriteAsync(chunk, Cancellation);
            }
        }

        var restore = await Tool.Granary(Cancellation, "snapshot", "restore", snapshot, "--data-dir", Path.Combine(ContentRoot, directory));
        Assert.Equal(0, restore.ExitCode);
    }
}
