using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;

namespace Granary.Orleans.Tests;

/// <summary>A grain receives every change under a prefix once, on its own scheduler, across deactivations and server failures.</summary>
public sealed class GranaryStreamTests(BothServers servers)
{
    private readonly string _prefix = servers.NewPrefix();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task A_grain_receives_the_events_of_its_prefixes_from_any_revision(Product product)
    {
        await using var client = new GranaryClient(servers.Of(product).Address);
        using var silo = await Silo(servers.Of(product));
        var first = (await client.Txn().Then(
            Op.Put(_prefix + "a/1", "1"), Op.Put(_prefix + "b/1", "1"), Op.Put(_prefix + "a/2", "1")).CommitAsync(Cancellation)).Revision;
        var second = (await client.PutAsync(_prefix + "c/1", "1", cancellationToken: Cancellation)).Revision;
        var grain = Grain(silo, "follower");
        await grain.Follow(_prefix + "a/", first);
        await grain.Follow(_prefix + "c/", second);
        var third = (await client.DeleteAsync(KeyRange.Prefix(_prefix), cancellationToken: Cancellation)).Revision;
        await Eventually.Holds("all events arrive", async () => (await grain.Notes()).Count == 4, Generous, Cancellation);
        Assert.Equal(
            new[] { $"{first} {_prefix}a/1 {_prefix}a/2", $"{second} {_prefix}c/1", $"{third} {_prefix}a/1 {_prefix}a/2", $"{third} {_prefix}c/1" }.Order(StringComparer.Ordinal),
            (await grain.Notes()).Order(StringComparer.Ordinal));
        await silo.StopAsync(Cancellation);
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task No_event_is_missed_or_delivered_twice_across_deactivations_and_failures(Product product)
    {
        const int Changes = 60;
        await using var client = new GranaryClient(servers.Of(product).Address);
        using var silo = await Silo(servers.Of(product));
        var grain = Grain(silo, "sleeper");
        await grain.Follow(_prefix, (await client.GetStatusAsync(Cancellation)).Revision + 1);
        var expected = new List<string>();
        for (var i = 0; i < Changes; i++)
        {
            expected.Add($"{(await client.PutAsync($"{_prefix}{i}", "1", cancellationToken: Cancellation)).Revision} {_prefix}{i}");
            if (i is 20 or 40)
            {
                await grain.GoAway();
            }
            else if (i is 10 or 50)
            {
                await grain.Refuse(3);
            }
        }

        await Eventually.Holds("all events arrive", async () => (await grain.Notes()).Count >= Changes, Generous, Cancellation);
        Assert.Equal(expected, await grain.Notes());
        Assert.Equal(3, await grain.Activations());
        await silo.StopAsync(Cancellation);
    }

    [Fact]
    public async Task A_grain_gets_no_delivery_within_a_waiting_call()
    {
        var server = servers.Of(Product.Granary);
        await using var client = new GranaryClient(server.Address);
        using var silo = await Silo(server);
        var grain = Grain(silo, "paused");
        await grain.Follow(_prefix, (await client.GetStatusAsync(Cancellation)).Revision + 1);
        var pause = grain.Pause();
        for (var i = 0; i < 100; i++)
        {
            await client.PutAsync($"{_prefix}{i}", "1", cancellationToken: Cancellation);
        }

        await silo.Services.GetRequiredService<IGrainFactory>().GetGrain<IPausedGrain>("paused").Resume();
        await pause;
        await Eventually.Holds("all events arrive", async () => (await grain.Notes()).Count == 100, Generous, Cancellation);
        Assert.DoesNotContain(await grain.Notes(), note => note.EndsWith("within a call", StringComparison.Ordinal));
        await silo.StopAsync(Cancellation);
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_compaction_is_reported_and_a_killed_server_is_not(Product product)
    {
        await using var server = await Server.Start(product, Cancellation);
        await using var client = new GranaryClient(server.Address);
        using var silo = await Silo(server);
        await client.PutAsync("a", "1", cancellationToken: Cancellation);
        var last = (await client.PutAsync("a", "2", cancellationToken: Cancellation)).Revision;
        await client.CompactAsync(last, cancellationToken: Cancellation);
        var late = Grain(silo, "late");
        await late.Follow("a", 1);
        await Eventually.Holds("it is notified", async () => (await late.Notes()) is [nameof(CompactedException)], Generous, Cancellation);

        var follower = Grain(silo, "follower");
        await follower.Follow("b", last + 1);
        await client.PutAsync("b", "1", cancellationToken: Cancellation);
        await Eventually.Holds("it is notified", async () => (await follower.Notes()).Count == 1, Generous, Cancellation);
        await server.Kill(Cancellation);
        await server.StartAgain(Cancellation);
        await client.PutAsync("b", "2", cancellationToken: Cancellation);
        await Eventually.Holds("it is notified again", async () => (await follower.Notes()).Count == 2, Generous, Cancellation);
        await silo.StopAsync(Cancellation);
    }

    [Fact]
    public async Task A_grain_that_follows_stays_though_nothing_changes()
    {
        var server = servers.Of(Product.Granary);
        await using var client = new GranaryClient(server.Address);
        using var silo = await Silo(server, static collection => (collection.CollectionQuantum, collection.CollectionAge) = (TimeSpan.FromSeconds(2), TimeSpan.FromSeconds(12)));
        var grains = silo.Services.GetRequiredService<IGrainFactory>();
        var follower = Grain(silo, "quiet");
        await follower.Follow(_prefix, (await client.GetStatusAsync(Cancellation)).Revision + 1);
        var idle = grains.GetGrain<ICounterGrain>("idle");
        await idle.Value();

        // The grain that was called last is deactivated last.
        var management = grains.GetGrain<IManagementGrain>(0);
        await Eventually.Holds("an idle grain is put away", async () => !await IsActive(idle), Generous, Cancellation);
        Assert.True(await IsActive(follower));
        await silo.StopAsync(Cancellation);

        async Task<bool> IsActive(IAddressable grain) => (await management.GetDetailedGrainStatistics()).Any(one => one.GrainId == grain.GetGrainId());
    }

    private static IFollowerGrain Grain(IHost silo, string key) => silo.Services.GetRequiredService<IGrainFactory>().GetGrain<IFollowerGrain>(key);

    private static async Task<IHost> Silo(Server server, Action<GrainCollectionOptions>? collection = null)
    {
        var builder = Host.CreateApplicationBuilder();
        builder.Logging.ClearProviders();
        builder.Services.AddGranaryClient(options => options.Endpoints.Add(server.Address));
        builder.UseOrleans(silo => silo.UseLocalhostClustering(LoopbackPorts.Take(), LoopbackPorts.Take()).AddMemoryGrainStorageAsDefault()
            .Configure<GrainCollectionOptions>(options => collection?.Invoke(options)));
        var host = builder.Build();
        await host.StartAsync(Cancellation);
        return host;
    }
}
