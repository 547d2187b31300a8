using System.Net;
using System.Text;
using System.Text.Json;
using Granary.Streams;
using Granary.Streams.Registry;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;

namespace Granary.Orleans.Tests;

/// <summary>With only the providers, a grain that was never called is notified of changes to its keys, across silo failures.</summary>
public sealed class ImplicitSubscriptionTests(BothServers servers)
{
    private readonly string _service = Guid.NewGuid().ToString("N");
    private readonly string _name = Guid.NewGuid().ToString("N");

    /// <summary>What a release with the removed attribute has stored.</summary>
    public enum Progress
    {
        LastRevision,
        Start,
        Checkpoint,
        Lagging,
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task With_both_attributes_a_key_and_the_keys_below_it_notify_only_their_own_grain(Product product)
    {
        var server = servers.Of(product);
        await using var client = new GranaryClient(server.Address);
        await Put(client, Key("/a"));
        using var silo = await Silo(server);
        string[] own = [await Put(client, Key("/a")), await Put(client, Key()), await Put(client, Key("/b/c"))];
        var other = await Put(client, Key("0/a"));

        await AssertNotes(silo, own);
        await AssertNotes(silo, [other], _name + "0");
        Assert.Empty(await Notes(silo, _name + "/a"));
        await silo.StopAsync(Cancellation);
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task Nothing_is_missed_while_silos_come_and_go_and_while_there_is_none(Product product)
    {
        const int Changes = 90;
        var server = servers.Of(product);
        await using var client = new GranaryClient(server.Address);
        var expected = new List<string>();
        var silos = new Stack<IHost>();
        silos.Push(await Silo(server));
        silos.Push(await Silo(server));
        for (var i = 0; i < Changes; i++)
        {
            expected.Add($"{(await client.PutAsync(Key($"/{i}"), "1", cancellationToken: Cancellation)).Revision} {Key($"/{i}")}");
            if (i is 20 or 60)
            {
                using var gone = silos.Pop();
                await gone.StopAsync(Cancellation);
            }
            else if (i is 40 or 80)
            {
                silos.Push(await Silo(server));
            }
            else if (i == 50)
            {
                await Grain(silos.Peek()).Refuse(3);
            }
        }

        var last = silos.Peek();
        await Eventually.Holds("all changes arrive", async () => (await Notes(last)).Contains(expected[^1]), Extended, Cancellation);
        Assert.Equal(expected, (await Notes(last)).Distinct());
        while (silos.TryPop(out var silo))
        {
            await silo.StopAsync(Cancellation);
            silo.Dispose();
        }
    }

    [Theory]
    [InlineData(Product.Etcd, Progress.LastRevision)]
    [InlineData(Product.Granary, Progress.LastRevision)]
    [InlineData(Product.Granary, Progress.Start)]
    [InlineData(Product.Granary, Progress.Checkpoint)]
    [InlineData(Product.Granary, Progress.Lagging)]
    public async Task The_first_start_continues_where_the_removed_attribute_has_stopped(Product product, Progress progress)
    {
        await using var server = await Server.Start(product, Cancellation);
        await using var client = new GranaryClient(server.Address);
        var pending = await WritePredecessor(client, progress);

        using var silo = await Silo(server);

        await AssertNotes(silo, pending);
        await silo.StopAsync(Cancellation);
    }

    [Theory]
    [InlineData(Progress.LastRevision, CommitStream.KeysUnder)]
    [InlineData(Progress.Checkpoint, CommitStream.PrefixesUnder)]
    public async Task A_successor_of_the_removed_attribute_needs_both_attributes_for_its_first_start(Progress progress, string only)
    {
        await using var server = await Server.Start(Product.Granary, Cancellation);
        await using var client = new GranaryClient(server.Address);
        var pending = await WritePredecessor(client, progress);

        var refused = await Assert.ThrowsAsync<OrleansConfigurationException>(() => Silo(server, only));
        Assert.Contains("CommitStream.PrefixesUnder + \"told/\"", refused.Message, StringComparison.Ordinal);

        using (var both = await Silo(server))
        {
            await AssertNotes(both, pending);
            await both.StopAsync(Cancellation);
        }

        using var later = await Silo(server, only);
        await AssertNotes(later, [.. pending, await Put(client, only == CommitStream.KeysUnder ? Key() : Key("/c"))]);
        await later.StopAsync(Cancellation);
    }

    [Fact]
    public async Task A_removed_attribute_without_a_successor_is_reported()
    {
        const string Abandoned = "orleans/granary/streams/implicit/renamed/granary-changes-under%3Atold%2F";
        await using var server = await Server.Start(Product.Granary, Cancellation);
        await using var client = new GranaryClient(server.Address);
        await Put(client, Abandoned);
        var pending = await WritePredecessor(client, Progress.Start);
        using var log = new RecordedLog();
        var builder = Builder(server);
        builder.Logging.AddProvider(log);
        using var silo = builder.Build();

        await silo.StartAsync(Cancellation);

        await AssertNotes(silo, pending);
        Assert.Equal((1, 1), (log.CountOf("No grain class"), log.CountOf(Abandoned)));
        await silo.StopAsync(Cancellation);
    }

    [Fact]
    public async Task A_silo_without_any_provider_starts_in_development()
    {
        var builder = Host.CreateApplicationBuilder(new HostApplicationBuilderSettings { EnvironmentName = Environments.Development });
        builder.Logging.ClearProviders();
        builder.UseOrleans(static silo => silo.UseLocalhostClustering(LoopbackPorts.Take(), gatewayPort: 0));
        using var host = builder.Build();

        await host.StartAsync(Cancellation);

        Assert.Equal(SiloStatus.Active, host.Services.GetRequiredService<ISiloStatusOracle>().CurrentStatus);
        await host.StopAsync(Cancellation);
    }

    [Fact]
    public async Task A_grain_that_saves_for_each_change_of_all_states_does_not_trigger_itself()
    {
        var server = servers.Of(Product.Granary);
        await using var client = new GranaryClient(server.Address);
        using var silo = await Silo(server);
        var follower = silo.Services.GetRequiredService<IGrainFactory>().GetGrain<IFollowerGrain>(_name);
        var states = $"orleans/{_service}/storage/Default/followed/";
        await follower.Follow(states, (await client.RangeAsync(states, cancellationToken: Cancellation)).Revision + 1);

        var put = await client.PutAsync($"{states}other", "", cancellationToken: Cancellation);

        var note = $"{put.Revision} {states}other";
        await Eventually.Holds("the change arrives", async () => (await follower.Notes()).Contains(note), Generous, Cancellation);
        Assert.Equal([note], await follower.Notes());
        await silo.StopAsync(Cancellation);
    }

    private string Key(string rest = "") => ToldGrain.Prefix + _name + rest;

    private Task<List<string>> Notes(IHost silo, string? name = null) => Grain(silo, name).Notes();

    private IToldGrain Grain(IHost silo, string? name = null) => silo.Services.GetRequiredService<IGrainFactory>().GetGrain<IToldGrain>(name ?? _name);

    private static async Task<string> Put(GranaryClient client, string key) =>
        $"{(await client.PutAsync(key, "", cancellationToken: Cancellation)).Revision} {key}";

    // A grain's two streams are independent of each other, and a restart can repeat a change.
    private async Task AssertNotes(IHost silo, string[] expected, string? name = null)
    {
        await Eventually.Holds("the changes arrive", async () => !expected.Except(await Notes(silo, name)).Any(), Generous, Cancellation);
        Assert.Equal(expected.Order(), (await Notes(silo, name)).Distinct().Order());
    }

    // Stores what a release with the attribute has left, and returns the changes that it has not delivered.
    private async Task<string[]> WritePredecessor(GranaryClient client, Progress progress)
    {
        const string Root = "orleans/granary/streams/";
        const string Source = "told/granary-changes-under%3Atold%2F";
        await client.PutAsync(Root + "service", _service, cancellationToken: Cancellation);
        if (progress is Progress.Checkpoint or Progress.Lagging)
        {
            await Put(client, Root + "implicit/" + Source);
        }

        await Put(client, Key());
        var delivered = (await client.PutAsync(Key("/a"), "", cancellationToken: Cancellation)).Revision;
        if (progress == Progress.Start)
        {
            await Put(client, Root + "implicit/" + Source);
        }

        string[] pending = [await Put(client, Key("/b")), await Put(client, Key())];
        var name = Encoding.UTF8.GetBytes(_name);
        var next = (await client.GetStatusAsync(Cancellation)).Revision + 1;
        var checkpoint = progress == Progress.Lagging
            ? new Checkpoint(next, next, [new(name, delivered + 1)])
            : new Checkpoint(delivered + 1, delivered + 1, []);
        if (progress == Progress.LastRevision)
        {
            await client.PutAsync($"orleans/{_service}/subscriptions/told/told%2F", $"{delivered}", cancellationToken: Cancellation);
        }
        else if (progress != Progress.Start)
        {
            var json = JsonSerializer.Serialize(checkpoint, RegistryJson.Default.Checkpoint);
            await client.PutAsync($"{Root}checkpoints/{Source}/{PartitionId.IndexOf(name)}", json, cancellationToken: Cancellation);
        }

        return pending;
    }

    /// <param name="server">The store.</param>
    /// <param name="only">The kind of the one attribute that the grain class keeps; null for both.</param>
    private async Task<IHost> Silo(Server server, string? only = null)
    {
        var builder = Builder(server);
        if (only is not null)
        {
            builder.Services.AddSingleton(services => new ImplicitBindings([.. ImplicitBindings.OfSilo(services).All
                .Where(binding => binding.Namespace == only + ToldGrain.Prefix).Select(static one => one with { IsPaired = false })]));
        }

        var host = builder.Build();
        try
        {
            await host.StartAsync(Cancellation);
            return host;
        }
        catch
        {
            host.Dispose();
            throw;
        }
    }

    private HostApplicationBuilder Builder(Server server)
    {
        var builder = Host.CreateApplicationBuilder();
        builder.Logging.ClearProviders();
        builder.Services.AddGranaryClient(options => options.Endpoints.Add(server.Address));
        builder.UseOrleans(silo => silo
            .UseGranaryClustering()
            .AddGranaryGrainStorageAsDefault()
            .AddGranaryDurableSubscriptions()
            .Configure<ClusterOptions>(options => (options.ClusterId, options.ServiceId) = (_service, _service))
            .ConfigureEndpoints(IPAddress.Loopback, LoopbackPorts.Take(), LoopbackPorts.Take()));
        builder.UseOrleans(ToldGrain.AddTo);
        return builder;
    }
}
