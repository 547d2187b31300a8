using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.VisualBasic.FileIO;

namespace Granary.Application.Tests.Web;

/// <summary>Silos that find each other through another provider must share one store.</summary>
public sealed class OwnClusteringTests : WebTest
{
    private readonly IPEndPoint _primary = new(IPAddress.Loopback, LoopbackPorts.Take());

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_silo_with_another_store_is_refused(bool isCopy)
    {
        var root = Directory.CreateDirectory(Path.Combine(ContentRoot, "second")).FullName;
        if (isCopy)
        {
            await Stop(await StartSilo(_primary.Port, "Granary:DataDir=data"));
            FileSystem.CopyDirectory(Path.Combine(ContentRoot, "data"), Path.Combine(root, "data"));
        }

        var first = await StartSilo(_primary.Port, "Granary:DataDir=data");

        string[] own = [$"contentRoot={root}", "Granary:DataDir=data", "Granary:ListenClientUrls=http://127.0.0.1:0"];
        var refusal = await Assert.ThrowsAsync<OrleansConfigurationException>(() => StartSilo(LoopbackPorts.Take(), own));

        Assert.Contains("uses another store", refusal.Message, StringComparison.Ordinal);
        Assert.Equal(1, await Cart(first, "a").Add());
    }

    [Fact]
    public async Task A_silo_with_the_same_store_joins()
    {
        await Cart(await StartSilo(_primary.Port), "a").Add();

        var second = await StartSilo(LoopbackPorts.Take(), $"ConnectionStrings:granary={StoreUrl}");

        Assert.Equal(2, await Cart(second, "a").Add());
    }

    private Task<WebApplication> StartSilo(int port, params string[] settings) => Start(
        silo => silo.UseLocalhostClustering(port, gatewayPort: 0, _primary, "shop", "shop").UseGranary(),
        [$"Orleans:Endpoints:SiloPort={port}", .. settings]);
}
