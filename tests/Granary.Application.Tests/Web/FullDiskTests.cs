namespace Granary.Application.Tests.Web;

/// <summary>Another program fills the disk of a single instance.</summary>
[Trait(Tier.Name, Tier.Native)]
[Needs(Need.Mounts)]
public sealed class FullDiskTests : WebTest
{
    private const int Grains = 20;
    private const int StateBytes = 250_000;

    [Theory]
    [InlineData(0)]
    [InlineData(5)]
    [InlineData(75)]
    public async Task The_application_stops_starts_reads_and_deletes_and_writes_when_space_is_freed(int freeMebibytes)
    {
        var volume = Directory.CreateDirectory(Path.Combine(ContentRoot, "volume")).FullName;
        using var disk = SmallDisk.Over(volume, mebibytes: 600);
        var dataDirectory = $"Granary:DataDir={volume}/data";
        var app = await Start(dataDirectory, "ShutdownTimeoutSeconds=5");
        await Cart(app, "a").Add();
        await Task.WhenAll(Enumerable.Range(0, Grains).Select(grain => GrainsOf(app).GetGrain<IBlobGrain>(grain).Write(StateBytes)));
        disk.Fill(leaving: freeMebibytes << 20);
        await Eventually.Holds("writes are rejected", async () => !await CanWrite(), Generous, Cancellation);
        await Stop(app);

        app = await Start(dataDirectory);

        Assert.Equal(1, await Cart(app, "a").Count());
        await GrainsOf(app).GetGrain<IBlobGrain>(0).Clear();
        disk.Free();
        await Eventually.Holds("writes resume", CanWrite, Generous, Cancellation);
        await Ship(app, "1");
        var ballast = $"{volume}/data/store/ballast";
        await Eventually.Holds("the ballast is restored", () => Task.FromResult(File.Exists(ballast)), Generous, Cancellation);
        await Stop(app);

        async Task<bool> CanWrite()
        {
            try
            {
                await GrainsOf(app).GetGrain<IBlobGrain>(Grains).Write(StateBytes);
                return true;
            }
            catch (OrleansException full) when (full.Message.Contains("check the free disk space", StringComparison.Ordinal))
            {
                return false;
            }
        }
    }
}
