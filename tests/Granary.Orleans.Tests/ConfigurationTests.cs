using System.Text;
using Granary.Client;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Storage;

namespace Granary.Orleans.Tests;

/// <summary>Providers that are selected by configuration alone.</summary>
public sealed class ConfigurationTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_manuals_configuration_gives_a_silo_and_a_client_every_provider()
    {
        await using var server = await Server.Start(Product.Granary, Cancellation, "--engine=memory");
        var page = await File.ReadAllTextAsync(Path.Combine(Repository.Root, "docs/dotnet/providers.md"), Cancellation);
        var json = page.Split("```json")[1].Split("```")[0].Replace("http://localhost:2379", server.Address, StringComparison.Ordinal);
        using var silo = Builder(json).UseOrleans(static _ => { }).Build();
        await silo.StartAsync(Cancellation);
        using var client = Builder(json).UseOrleansClient().Build();
        await client.StartAsync(Cancellation);

        Assert.Equal(7, await client.Services.GetRequiredService<IGrainFactory>().GetGrain<ICounterGrain>("configured").Add(7));
        var keys = (await silo.Services.GetRequiredService<IGranaryClient>().RangeAsync(
            KeyRange.Prefix("orleans/"), cancellationToken: Cancellation)).KeyValues;
        Assert.Superset(new HashSet<string> { "membership", "storage", "directory" }, keys.Select(static one => one.Key.ToString().Split('/')[2]).ToHashSet());
        Assert.IsType<Reminders.GranaryReminderTable>(silo.Services.GetRequiredService<IReminderTable>());
        await client.StopAsync(Cancellation);
        await silo.StopAsync(Cancellation);
    }

    [Fact]
    public async Task A_serializer_key_applies_to_writes_and_earlier_states_stay_readable()
    {
        await using var server = await Server.Start(Product.Granary, Cancellation, "--engine=memory");
        await using var store = new GranaryClient(server.Address);

        Assert.Equal((1, true), await AddOne(serializerKey: ""));
        Assert.Equal((2, false), await AddOne("binary"));
        Assert.Equal((3, false), await AddOne("binary"));
        var refusal = await Assert.ThrowsAsync<InvalidOperationException>(() => AddOne("absent"));
        Assert.StartsWith("Orleans:GrainStorage:Default:SerializerKey is 'absent'", refusal.Message, StringComparison.Ordinal);

        async Task<(long Count, bool IsJson)> AddOne(string serializerKey)
        {
            var builder = Builder($$"""
                {
                  "ConnectionStrings": { "granary": "{{server.Address}}" },
                  "Orleans": {
                    "Clustering": { "ProviderType": "Granary" },
                    "GrainStorage": { "Default": { "ProviderType": "Granary", "SerializerKey": "{{serializerKey}}" } }
                  }
                }
                """);
            builder.Services.AddKeyedSingleton<IGrainStorageSerializer, OrleansGrainStorageSerializer>("binary");
            using var silo = builder.UseOrleans(static _ => { }).Build();
            await silo.StartAsync(Cancellation);
            var count = await silo.Services.GetRequiredService<IGrainFactory>().GetGrain<ICounterGrain>("serialized").Add(1);
            await silo.StopAsync(Cancellation);
            var states = await store.RangeAsync(KeyRange.Prefix("orleans/default/storage/"), cancellationToken: Cancellation);
            return (count, states.KeyValues.Single().Value.Span.StartsWith("""{"$type":"""u8));
        }
    }

    [Fact]
    public void A_service_key_names_the_connection_string()
    {
        using var silo = WithServiceKeys("store", "store").UseOrleans(static _ => { }).Build();

        Assert.IsType<GranaryClient>(silo.Services.GetRequiredService<IGranaryClient>());
        Assert.Equal(["http://127.0.0.1:1"], silo.Services.GetRequiredService<IOptions<GranaryClientOptions>>().Value.Endpoints);
    }

    [Fact]
    public void A_service_key_falls_back_to_the_deployed_name_of_its_connection_string()
    {
        var builder = WithServiceKeys("my-store", "my-store");
        builder.Configuration["ConnectionStrings:my_store"] = "http://127.0.0.1:2";
        using var silo = builder.UseOrleans(static _ => { }).Build();

        Assert.Equal(["http://127.0.0.1:2"], silo.Services.GetRequiredService<IOptions<GranaryClientOptions>>().Value.Endpoints);
    }

    [Fact]
    public void A_service_key_prefers_the_keyed_client()
    {
        var builder = WithServiceKeys("", "keyed").UseOrleans(static _ => { });
        builder.Services.AddKeyedSingleton<IGranaryClient>("keyed", static (_, _) => new GranaryClient("http://127.0.0.1:2"));
        using var silo = builder.Build();

        Assert.Same(silo.Services.GetRequiredKeyedService<IGranaryClient>("keyed"), silo.Services.GetRequiredService<IGranaryClient>());
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_service_key_rejects_the_applications_client_of_another_store(bool isClientFirst)
    {
        var builder = WithServiceKeys("store", "store");
        Action[] steps = [() => builder.Services.AddGranaryClient("http://127.0.0.1:2"), () => builder.UseOrleans(static _ => { })];
        Array.ForEach(isClientFirst ? steps : [steps[1], steps[0]], static step => step());
        using var services = builder.Services.BuildServiceProvider();

        var error = Assert.Throws<InvalidOperationException>(services.GetRequiredService<IGranaryClient>);
        Assert.Contains("other endpoints than ConnectionStrings:store", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Providers_with_different_service_keys_are_rejected()
    {
        var error = Assert.Throws<InvalidOperationException>(static () => WithServiceKeys("store", "other").UseOrleans(static _ => { }));
        Assert.Contains("Orleans:Reminders:ServiceKey is other", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_service_key_without_a_connection_string_is_reported_by_its_name()
    {
        using var services = WithServiceKeys("absent", "absent").UseOrleans(static _ => { }).Services.BuildServiceProvider();

        var error = Assert.Throws<InvalidOperationException>(services.GetRequiredService<IGranaryClient>);
        Assert.Contains("set ConnectionStrings:absent", error.Message, StringComparison.Ordinal);
    }

    // The settings that Aspire passes. These hosts are never started, so no client connects.
    private static HostApplicationBuilder WithServiceKeys(string clustering, string reminders) => Builder($$"""
        {
          "ConnectionStrings": { "store": "http://127.0.0.1:1" },
          "Orleans": {
            "Clustering": { "ProviderType": "Granary", "ServiceKey": "{{clustering}}" },
            "Reminders": { "ProviderType": "Granary", "ServiceKey": "{{reminders}}" }
          }
        }
        """);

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
