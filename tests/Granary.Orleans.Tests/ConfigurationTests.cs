using System.Text;
using Granary.Client;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans;

namespace Granary.Orleans.Tests;

/// <summary>Providers that are selected by configuration alone.</summary>
public sealed class ConfigurationTests
{
    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_readmes_configuration_gives_a_silo_and_a_client_every_provider()
    {
        await using var server = await Server.Start(Product.Granary, Stop, "--engine=memory");
        var readme = await File.ReadAllTextAsync(Path.Combine(Repository.Root, "src/Granary.Orleans/README.md"), Stop);
        var json = readme.Split("```json")[1].Split("```")[0].Replace("http://localhost:2379", server.Address, StringComparison.Ordinal);
        using var silo = Builder(json).UseOrleans(static _ => { }).Build();
        await silo.StartAsync(Stop);
        using var client = Builder(json).UseOrleansClient().Build();
        await client.StartAsync(Stop);

        Assert.Equal(7, await client.Services.GetRequiredService<IGrainFactory>().GetGrain<ICounterGrain>("configured").Add(7));
        var keys = (await silo.Services.GetRequiredService<IGranaryClient>().RangeAsync(KeyRange.Prefix("orleans/"), cancellationToken: Stop)).KeyValues;
        Assert.Superset(new HashSet<string> { "membership", "storage", "directory" }, keys.Select(static one => one.Key.ToString().Split('/')[2]).ToHashSet());
        Assert.IsType<Reminders.GranaryReminderTable>(silo.Services.GetRequiredService<IReminderTable>());
        await client.StopAsync(Stop);
        await silo.StopAsync(Stop);
    }

    private static HostApplicationBuilder Builder(string json)
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration.AddJsonStream(new MemoryStream(Encoding.UTF8.GetBytes(json))).AddInMemoryCollection(new Dictionary<string, string?>
        {
            ["Orleans:Endpoints:AdvertisedIPAddress"] = "127.0.0.1",
            ["Orleans:Endpoints:SiloPort"] = $"{LoopbackPorts.Take()}",
            ["Orleans:Endpoints:GatewayPort"] = $"{LoopbackPorts.Take()}",
        });
        return builder;
    }
}
