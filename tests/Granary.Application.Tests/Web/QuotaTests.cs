using Granary.Client;
using Granary.Hosting.Data;
using Granary.Orleans.Server.Deployments;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.Application.Tests.Web;

/// <summary>The store of an application manages its space without an operator.</summary>
public sealed class QuotaTests : WebTest
{
    private const int QuotaBytes = 2 << 20;
    private const int StateBytes = 200_000;

    private static readonly string Quota = $"Granary:QuotaBackendBytes={QuotaBytes}";

    [Fact]
    public async Task A_grain_rewrites_the_quota_many_times_and_history_stays_while_there_is_space()
    {
        var app = await Start(Quota);
        var grain = GrainsOf(app).GetGrain<IBlobGrain>(0);
        var first = new RangeOptions { Revision = 1 };
        await grain.Write(StateBytes);
        await grain.Write(StateBytes);
        await StoreOf(app).RangeAsync("key", first, Cancellation);

        for (var written = 0; written < Tier.Count(quick: 10, full: 100) * QuotaBytes; written += StateBytes)
        {
            await grain.Write(StateBytes);
        }

        await Assert.ThrowsAsync<CompactedException>(() => StoreOf(app).RangeAsync("key", first, Cancellation));
        await Ship(app, "1");
    }

    [Theory]
    [InlineData(400, 300, 0, 0, 100)]
    [InlineData(400, 20, 30, 30, 40)]
    [InlineData(400, 10, 40, 30, 40)]
    [InlineData(400, 20, 30, 900, 40)]
    public void A_disk_allows_a_quarter_of_itself_unless_other_files_fill_it(long disk, long free, long store, long live, long expected) =>
        Assert.Equal(expected, DiskQuota.Of(disk, free, store, live));

    [Fact]
    public async Task Without_a_setting_the_quota_follows_the_disk()
    {
        var app = await Start();

        var quota = (await StoreOf(app).GetStatusAsync(Cancellation)).QuotaBytes;

        // Other tests change the free space meanwhile.
        var disk = new DriveInfo(ContentRoot);
        var expected = Math.Max(2L << 30, DiskQuota.Of(disk.TotalSize, disk.AvailableFreeSpace, storeBytes: 0, liveBytes: 0));
        Assert.InRange(quota, expected * 0.8, expected * 1.2);
        Task<bool> IsLogged() => Task.FromResult(Log.CountOf("The store's quota is") > 0);
        await Eventually.Holds("the quota is logged", IsLogged, Generous, Cancellation);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    [Needs(Need.Mounts)]
    public async Task The_quota_follows_a_disk_that_grows_and_shrinks()
    {
        var volume = Directory.CreateDirectory(Path.Combine(ContentRoot, "volume")).FullName;
        using var disk = SmallDisk.Over(volume, mebibytes: 600);
        var app = await Start($"Granary:DataDir={volume}/data");
        await WaitForQuota(gibibytes: 2);

        disk.Resize(mebibytes: 40 << 10);
        await WaitForQuota(gibibytes: 10);

        disk.Resize(mebibytes: 20 << 10);
        await WaitForQuota(gibibytes: 5);
        await Stop(app);

        Task WaitForQuota(long gibibytes) => Eventually.Holds(
            $"the quota is {gibibytes} GiB",
            async () => (await StoreOf(app).GetStatusAsync(Cancellation)).QuotaBytes == gibibytes << 30,
            Generous,
            Cancellation);
    }

    [Theory]
    [InlineData("", 12, 384)]
    [InlineData("1GiB", 1024, 1024)]
    public async Task Only_a_setting_lets_the_caches_take_more_than_384_MiB(string setting, long leastMebibytes, long mostMebibytes)
    {
        var app = await Start($"Granary:StoreMemoryBytes={setting}");

        var options = app.Services.GetRequiredService<Deployment>().Server!;

        Assert.InRange((options.StoreMemoryBytes + options.CacheGrowthBytes) >> 20, leastMebibytes, mostMebibytes);
    }

    [Theory]
    [InlineData("adaptive")]
    [InlineData("periodic")]
    public async Task When_live_data_fills_the_quota_the_application_restarts_deletes_and_writes_again(string firstMode)
    {
        var app = await Start(Quota, $"Granary:AutoCompactionMode={firstMode}", "ShutdownTimeoutSeconds=5");
        var grains = 0;
        var full = await Assert.ThrowsAnyAsync<Exception>(async () =>
        {
            while (grains < 100)
            {
                await GrainsOf(app).GetGrain<IBlobGrain>(grains++).Write(StateBytes);
            }
        });
        Assert.Contains("Granary:QuotaBackendBytes", full.Message, StringComparison.Ordinal);
        await Stop(app);

        // The lower quota leaves no space even for a membership row.
        app = await Start($"Granary:QuotaBackendBytes={QuotaBytes / 2}");
        await Task.WhenAll(Enumerable.Range(0, grains).Select(grain => GrainsOf(app).GetGrain<IBlobGrain>(grain).Clear()));

        await GrainsOf(app).GetGrain<IBlobGrain>(0).Write(StateBytes);
        await Ship(app, "1");
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task With_the_flag_writers_at_all_members_of_a_cluster_rewrite_a_hundred_times_the_quota()
    {
        string[] flags = ["--auto-compaction-mode=adaptive", $"--quota-backend-bytes={QuotaBytes}"];
        await using var group = await RaftGroup.Start(Product.Granary, 3, Cancellation, flags);
        var value = new byte[StateBytes];
        Random.Shared.NextBytes(value);

        await Task.WhenAll(group.Servers.Select(async member =>
        {
            await using var client = new GranaryClient(new GranaryClientOptions { Endpoints = { member.Address }, CallTimeout = Generous });
            for (var written = 0; written < 34 * QuotaBytes; written += value.Length)
            {
                await client.PutAsync(member.MemberName, value, cancellationToken: Cancellation);
            }

            Assert.Empty(await client.Administration.ListAlarmsAsync(Cancellation));
        }));
    }
}
