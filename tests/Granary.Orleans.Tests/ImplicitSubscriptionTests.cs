using System.Net;
using Granary.Orleans.Streams.Implicit;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;

namespace Granary.Orleans.Tests;

/// <summary>A grain that was never called is notified of changes to its keys, across silo failures.</summary>
public sealed class ImplicitSubscriptionTests(BothServers servers)
{
    private readonly string _service = Guid.NewGuid().ToString("N");
    private readonly string _name = Guid.NewGuid().ToString("N");

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task A_key_notifies_only_its_own_grain(Product product)
    {
        var server = servers.Of(product);
        await using var client = new GranaryClient(server.Address);
        var before = await client.PutAsync(Key("/a"), "0", cancellationToken: Cancellation);
        using var silo = await Silo(server);
        var first = (await client.Txn().Then(
            Op.Put(Key("/a"), "1"), Op.Put(Key(), "1"), Op.Put(Key("0/a"), "1")).CommitAsync(Cancellation)).Revision;
        foreach (var name in (string[])["", " /x", "\t", "\u2003/x", new string('n', 1_000_000)])
        {
            await client.PutAsync(ToldGrain.Prefix + name, "names no grain", cancellationToken: Cancellation);
        }

        var second = (await client.DeleteAsync(KeyRange.Prefix(Key("/")), cancellationToken: Cancellation)).Revision;
        await Eventually.Holds("all changes arrive", async () => (await Notes(silo)).Count >= 3, Extended, Cancellation);
        Assert.Equal([$"{first} {Key()}", $"{first} {Key("/a")} was 0", $"{second} -{Key("/a")} was 1"], (await Notes(silo)).OrderBy(static note => note.Length));
        Assert.Equal([$"{first} {Key("0/a")}"], await Notes(silo, _name + "0"));
        Assert.True(before.Revision < first);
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
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task The_current_state_is_delivered_after_a_compaction_while_no_silo_ran(Product product)
    {
        await using var server = await Server.Start(product, Cancellation);
        await using var client = new GranaryClient(server.Address);
        using (var silo = await Silo(server))
        {
            await silo.StopAsync(Cancellation);
        }

        await client.PutAsync(Key("/a"), "1", cancellationToken: Cancellation);
        await client.PutAsync(Key("/b"), "1", cancellationToken: Cancellation);
        await client.DeleteAsync(Key("/b"), cancellationToken: Cancellation);

        // More changes than one delivery holds, in an order other than key order.
        var now = 0L;
        var expected = new List<string>();
        for (var i = 1300; i > 0; i--)
        {
            now = (await client.PutAsync(Key($"/{i:0000}"), "1", cancellationToken: Cancellation)).Revision;
            expected.Add($"{now} now {Key($"/{i:0000}")}");
        }

        now = (await client.PutAsync(Key("/a"), "2", cancellationToken: Cancellation)).Revision;
        expected.Add($"{now} now {Key("/a")}");
        await client.CompactAsync(now, cancellationToken: Cancellation);
        using var later = await Silo(server);
        await Eventually.Holds("the changes arrive", async () => (await Notes(later)).Count >= expected.Count, Extended, Cancellation);
        Assert.Equal(expected, await Notes(later));
        var next = (await client.PutAsync(Key("/a"), "3", cancellationToken: Cancellation)).Revision;
        await Eventually.Holds("it resumes", async () => (await Notes(later))[^1] == $"{next} {Key("/a")} was 2", Extended, Cancellation);
        await later.StopAsync(Cancellation);
    }

    [Fact]
    public async Task Integer_and_Guid_grain_keys_are_parsed_and_other_names_are_skipped()
    {
        var server = servers.Of(Product.Granary);
        await using var client = new GranaryClient(server.Address);
        using var silo = await Silo(server);
        foreach (var (prefix, id) in new[] { ("numbered/", "17"), ("numbered/", "-3"), ("guid/", $"{Guid.NewGuid()}") })
        {
            var reply = _name + id;
            await client.PutAsync($"{prefix}{id}/state", reply, cancellationToken: Cancellation);
            await client.PutAsync($"{prefix}other", reply, cancellationToken: Cancellation);
            await Eventually.Holds(
                "it replies", async () => await client.GetAsync(reply, Cancellation) is not null, Generous, Cancellation);
            Assert.Equal(id, (await client.GetAsync(reply, Cancellation))!.Value.ToString());
        }

        await silo.StopAsync(Cancellation);
    }

    [Fact]
    public async Task The_first_start_continues_at_the_checkpoint_of_an_earlier_release()
    {
        var server = servers.Of(Product.Granary);
        await using var client = new GranaryClient(server.Address);
        var delivered = (await client.PutAsync(Key("/a"), "", cancellationToken: Cancellation)).Revision;
        await client.PutAsync($"orleans/{_service}/subscriptions/told/told%2F", $"{delivered}", cancellationToken: Cancellation);
        var pending = (await client.PutAsync(Key("/b"), "", cancellationToken: Cancellation)).Revision;

        using var silo = await Silo(server);

        await Eventually.Holds("a change arrives", async () => (await Notes(silo)).Count > 0, Generous, Cancellation);
        Assert.Equal([$"{pending} {Key("/b")}"], await Notes(silo));
        await silo.StopAsync(Cancellation);
    }

    [Fact]
    public async Task A_failing_grain_delays_no_other()
    {
        var server = servers.Of(Product.Granary);
        await using var client = new GranaryClient(server.Address);
        using var silo = await Silo(server);
        await Grain(silo).Refuse(int.MaxValue);
        var refused = (await client.PutAsync(Key(), "", cancellationToken: Cancellation)).Revision;
        await client.PutAsync(Key("-other"), "", cancellationToken: Cancellation);

        await Eventually.Holds("the other has it", async () => (await Notes(silo, $"{_name}-other")).Count > 0, Generous, Cancellation);

        await Grain(silo).Refuse(0);
        await Eventually.Holds("it is repeated", async () => (await Notes(silo)).Count > 0, Generous, Cancellation);
        Assert.Equal([$"{refused} {Key()}"], await Notes(silo));
        await silo.StopAsync(Cancellation);
    }

    [Fact]
    public async Task A_large_revision_arrives_in_one_call_also_after_a_failure()
    {
        var server = servers.Of(Product.Granary);
        await using var client = new GranaryClient(server.Address);
        var keys = Enumerable.Range(0, 30).Select(i => Key($"/{i:00}")).ToList();
        await Task.WhenAll(keys.Select(key => client.PutAsync(key, new string('v', 100_000), cancellationToken: Cancellation)));
        using var silo = await Silo(server);
        await Grain(silo).Refuse(1);

        await client.DeleteAsync(KeyRange.Prefix(Key("/")), cancellationToken: Cancellation);

        await Eventually.Holds("it arrives", async () => (await Grain(silo).CallSizes()).Count > 0, Generous, Cancellation);
        Assert.Equal([keys.Count], await Grain(silo).CallSizes());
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
    public async Task The_current_state_is_delivered_after_the_store_was_replaced()
    {
        await using var first = await Server.Start(Product.Granary, Cancellation);
        await using var second = await Server.Start(Product.Granary, Cancellation);
        await using var proxy = TcpProxy.To(first);
        var builder = Builder(first);
        builder.Services.PostConfigure<GranaryClientOptions>(options => options.Endpoints[0] = $"http://{proxy.Endpoint}");
        using var silo = builder.Build();
        await silo.StartAsync(Cancellation);

        // A delivery shows that the watch exists.
        await using var source = new GranaryClient(first.Address);
        await source.PutAsync($"{ToldGrain.Prefix}other", "", cancellationToken: Cancellation);
        await Eventually.Holds("it is delivered", async () => (await Notes(silo, "other")).Count > 0, Generous, Cancellation);

        await using var target = new GranaryClient(second.Address);
        var copies = await source.EnumerateAsync(KeyRange.Prefix("orleans/"), cancellationToken: Cancellation)
            .Select(static stored => Op.Put(stored.Key, stored.Value)).ToListAsync(Cancellation);
        await target.Txn().Then([.. copies, Op.Put(Key(), "")]).CommitAsync(Cancellation);
        proxy.Target = new Uri(second.Address).Port;
        proxy.CloseOpenConnections();
        await Eventually.Holds("the state is delivered", async () => (await Notes(silo)).Count > 0, Generous, Cancellation);
        Assert.Equal(["reset", $"2 now {Key()}"], (await Notes(silo)).Take(2));
        await silo.StopAsync(Cancellation);
    }

    [Fact]
    public async Task A_subscription_that_covers_grain_state_is_reported_once()
    {
        const string Warning = "overlaps the grain state";
        using var log = new RecordedLog();
        var builder = Builder(servers.Of(Product.Granary));
        builder.Logging.AddProvider(log);
        using var silo = builder.Build();
        await silo.StartAsync(Cancellation);
        var grains = silo.Services.GetRequiredService<IGrainFactory>();
        foreach (var (prefix, warnings) in new[] { ("orleans/other/", 0), ("", 1), ("orleans/", 1) })
        {
            await grains.GetGrain<IFollowerGrain>(_name).Follow(prefix, fromRevision: int.MaxValue);
            Assert.Equal(warnings, log.CountOf(Warning));
        }

        _ = ChangesBinding.Of(typeof(OfAll), GrainType.Create("all"), silo.Services).Single();
        Assert.Equal(2, log.CountOf(Warning));
        await silo.StopAsync(Cancellation);
    }

    [Fact]
    public void Invalid_implicit_subscriptions_are_reported_at_the_start()
    {
        using var silo = Builder(servers.Of(Product.Granary)).Build();
        var refused = Assert.Throws<InvalidOperationException>(
            () => ChangesBinding.Of(typeof(NoSubscriber), GrainType.Create("none"), silo.Services).ToList());
        Assert.Contains(nameof(IGranarySubscriber), refused.Message, StringComparison.Ordinal);
    }

    private string Key(string rest = "") => ToldGrain.Prefix + _name + rest;

    private Task<List<string>> Notes(IHost silo, string? name = null) => Grain(silo, name).Notes();

    private IToldGrain Grain(IHost silo, string? name = null) => silo.Services.GetRequiredService<IGrainFactory>().GetGrain<IToldGrain>(name ?? _name);

    private async Task<IHost> Silo(Server server)
    {
        var host = Builder(server).Build();
        await host.StartAsync(Cancellation);
        return host;
    }

    private HostApplicationBuilder Builder(Server server)
    {
        var builder = Host.CreateApplicationBuilder();
        builder.Logging.ClearProviders();
        builder.Services.AddGranaryClient(options => options.Endpoints.Add(server.Address));
        builder.UseOrleans(silo => silo
            .UseGranaryClustering()
            .AddGranaryGrainStorageAsDefault()
            .AddGranaryImplicitSubscriptions()
            .Configure<ClusterOptions>(options => (options.ClusterId, options.ServiceId) = (_service, _service))
            .ConfigureEndpoints(IPAddress.Loopback, LoopbackPorts.Take(), LoopbackPorts.Take()));
        return builder;
    }

    [ImplicitGranarySubscription("a/")]
    private sealed class NoSubscriber;

    // Abstract, so that Orleans does not discover it.
    [ImplicitGranarySubscription("")]
    private abstract class OfAll : IGranarySubscriber
    {
        public Task OnChangesAsync(GranaryChanges changes) => Task.CompletedTask;
    }
}
