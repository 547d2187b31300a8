using System.Globalization;
using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;

namespace Granary.Orleans.Tests;

/// <summary>
/// An Orleans cluster, configured as an application would, with its membership, grain state, reminders, directory and leases in the store.
/// </summary>
public sealed class ClusterTests(BothServers servers)
{
    private const int Queues = 8;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task Silos_find_each_other_clients_find_them_and_states_outlive_all(Product product)
    {
        const int Least = 50;
        var count = 0;
        var clusterId = Guid.NewGuid().ToString("N");
        using (var first = await Silo(product, clusterId, "first"))
        using (var second = await Silo(product, clusterId, "second"))
        using (var client = await Client(product, clusterId))
        {
            var grains = client.Services.GetRequiredService<IGrainFactory>();
            var silos = new HashSet<string>();
            await Eventually.Holds(
                "both carry some",
                async () =>
                {
                    var grain = grains.GetGrain<ICounterGrain>($"grain-{count}");
                    await grain.Add(count++);
                    silos.Add(await grain.SiloName());
                    return count >= Least && silos.Count == 2;
                },
                Generous,
                Cancellation);

            // The other silos learn immediately that this one has stopped, and take over its grains.
            await second.StopAsync(Cancellation);
            for (var number = 0; number < count; number++)
            {
                Assert.Equal(number + 1, await grains.GetGrain<ICounterGrain>($"grain-{number}").Add(1));
            }

            await client.StopAsync(Cancellation);
            await first.StopAsync(Cancellation);
        }

        using var later = await Silo(product, clusterId, "later");
        var found = later.Services.GetRequiredService<IGrainFactory>();
        for (var number = 0; number < count; number++)
        {
            Assert.Equal(number + 1, await found.GetGrain<ICounterGrain>($"grain-{number}").Value());
        }

        var cleared = found.GetGrain<ICounterGrain>("grain-7");
        await cleared.Clear();
        Assert.Equal(0, await cleared.Value());
        await cleared.Rest();
        Assert.Equal(3, await cleared.Add(3));
        await later.StopAsync(Cancellation);
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task A_silo_is_known_to_another_one_by_the_watch(Product product)
    {
        // Gossip is disabled, and the table is refreshed only once an hour.
        var clusterId = Guid.NewGuid().ToString("N");
        using var first = await Silo(product, clusterId, "first", options => options.TableRefreshTimeout = TimeSpan.FromHours(1), gossips: false);
        using var second = await Silo(product, clusterId, "second", options => options.TableRefreshTimeout = TimeSpan.FromHours(1), gossips: false);
        var membership = first.Services.GetRequiredService<global::Orleans.Runtime.IClusterMembershipService>();
        await Eventually.Holds(
            "the second is known to be active",
            () => Task.FromResult(membership.CurrentSnapshot.Members.Values.Count(static member => member.Status == global::Orleans.Runtime.SiloStatus.Active) == 2),
            Generous,
            Cancellation);
        await second.StopAsync(Cancellation);
        await Eventually.Holds(
            "the second is known to be gone",
            () => Task.FromResult(membership.CurrentSnapshot.Members.Values.Count(static member => member.Status == global::Orleans.Runtime.SiloStatus.Active) == 1),
            Generous,
            Cancellation);
        await first.StopAsync(Cancellation);
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task A_reminder_outlives_its_silo(Product product)
    {
        var clusterId = Guid.NewGuid().ToString("N");
        var period = TimeSpan.FromSeconds(1);
        using (var first = await Silo(product, clusterId, "first"))
        {
            var grain = Reminded(first);
            await grain.Begin(period);
            await Eventually.Holds("it is reminded", async () => await grain.Count() >= 2, Generous, Cancellation);
            await first.StopAsync(Cancellation);
        }

        using var later = await Silo(product, clusterId, "later");
        var again = Reminded(later);
        var before = await again.Count();
        await Eventually.Holds("it is reminded by another silo", async () => await again.Count() >= before + 2, Generous, Cancellation);
        await again.End();
        await using var store = new GranaryClient(servers.Of(product).Address);
        Assert.Equal(
            0, (await store.RangeAsync(KeyRange.Prefix($"orleans/{clusterId}/reminders/"), cancellationToken: Cancellation)).Count);
        await later.StopAsync(Cancellation);

        static IRemindedGrain Reminded(IHost silo) => silo.Services.GetRequiredService<IGrainFactory>().GetGrain<IRemindedGrain>("reminded");
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task Silos_share_out_the_queues_of_a_stream_by_leases(Product product)
    {
        var clusterId = Guid.NewGuid().ToString("N");
        await using var store = new GranaryClient(servers.Of(product).Address);
        using var first = await Silo(product, clusterId, "first");
        await Eventually.Holds("one silo has all queues", async () => await Tokens() is { Count: Queues }, Generous, Cancellation);

        // A lost lease is acquired again, and the others are kept.
        var kept = (await Tokens())[1..];
        await store.RevokeLeaseAsync(long.Parse((await Tokens())[0], NumberStyles.HexNumber, CultureInfo.InvariantCulture), Cancellation);
        await Eventually.Holds(
            "it has all again", async () => await Tokens() is { Count: Queues } now && kept.All(now.Contains), Generous, Cancellation);
        var before = await Tokens();
        using var second = await Silo(product, clusterId, "second");
        await Eventually.Holds(
            "the other one has some of them",
            async () => await Tokens() is { Count: Queues } now && now.Except(before).Count() == Queues / 2,
            Generous,
            Cancellation);
        await second.StopAsync(Cancellation);
        await Eventually.Holds("the one that is left has all", async () => await Tokens() is { Count: Queues }, Generous, Cancellation);
        await first.StopAsync(Cancellation);
        await Eventually.Holds("nobody has any", async () => await Tokens() is [], Generous, Cancellation);

        async Task<List<string>> Tokens() =>
            [.. (await store.RangeAsync(
                KeyRange.Prefix($"orleans/{clusterId}/leases/"),
                cancellationToken: Cancellation)).KeyValues.Select(static pair => pair.Value.ToString())];
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task The_directory_knows_where_grains_are_and_forgets_those_of_a_silo_that_is_gone(Product product)
    {
        const int Least = 30;
        var clusterId = Guid.NewGuid().ToString("N");
        await using var store = new GranaryClient(servers.Of(product).Address);
        using var first = await Silo(product, clusterId, "first");
        using var second = await Silo(product, clusterId, "second");
        var grains = first.Services.GetRequiredService<IGrainFactory>();
        var others = second.Services.GetRequiredService<IGrainFactory>();
        var silos = new List<string>();
        await Eventually.Holds(
            "both carry some",
            async () =>
            {
                silos.Add(await (silos.Count % 2 == 0 ? grains : others).GetGrain<ICounterGrain>($"grain-{silos.Count}").SiloName());
                return silos.Count >= Least && silos.Contains("first") && silos.Contains("second");
            },
            Generous,
            Cancellation);

        // The directory also contains Orleans' own grains.
        var entries = (await store.RangeAsync(
            KeyRange.Prefix($"orleans/{clusterId}/directory/default/grains/counter"), cancellationToken: Cancellation)).KeyValues;
        Assert.Equal(silos.Count, entries.Count);
        var secondPort = second.Services.GetRequiredService<global::Orleans.Runtime.ILocalSiloDetails>().SiloAddress.Endpoint.Port;
        Assert.Equal(silos.Count(static name => name == "second"), entries.Count(entry => entry.Value.ToString().Contains($":{secondPort}@", StringComparison.Ordinal)));

        await second.StopAsync(Cancellation);
        await Eventually.Holds(
            "nothing of it is left",
            async () =>
                !(await store.RangeAsync(
                    KeyRange.Prefix($"orleans/{clusterId}/directory/default/"), cancellationToken: Cancellation)).KeyValues
                .Any(entry => $"{entry.Key} {entry.Value}".Contains($":{secondPort}@", StringComparison.Ordinal)),
            Generous,
            Cancellation);
        for (var number = 0; number < silos.Count; number++)
        {
            Assert.Equal("first", await grains.GetGrain<ICounterGrain>($"grain-{number}").SiloName());
        }

        await first.StopAsync(Cancellation);
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task Silos_whose_table_is_deleted_stop_so_that_no_second_cluster_forms(Product product)
    {
        var clusterId = Guid.NewGuid().ToString("N");
        await using var store = new GranaryClient(servers.Of(product).Address);
        using var first = await Silo(product, clusterId, "first", WithoutHeartbeats);
        using var second = await Silo(product, clusterId, "second", WithoutHeartbeats);
        await first.Services.GetRequiredService<IGrainFactory>().GetGrain<ICounterGrain>("a").Add(1);
        var stops = Task.WhenAll(first.WaitForShutdownAsync(Cancellation), second.WaitForShutdownAsync(Cancellation));

        await store.DeleteAsync(KeyRange.Prefix($"orleans/{clusterId}/membership/"), cancellationToken: Cancellation);

        await stops.WaitAsync(Generous, Cancellation);
        using var later = await Silo(product, clusterId, "later");
        Assert.Equal(2, await later.Services.GetRequiredService<IGrainFactory>().GetGrain<ICounterGrain>("a").Add(1));
        await later.StopAsync(Cancellation);

        static void WithoutHeartbeats(ClusterMembershipOptions options) => options.IAmAliveTablePublishTimeout = TimeSpan.FromHours(1);
    }

    [Fact]
    public async Task A_silo_whose_row_is_gone_without_a_change_of_the_version_stops_at_its_next_heartbeat()
    {
        var clusterId = Guid.NewGuid().ToString("N");
        await using var store = new GranaryClient(servers.Of(Product.Granary).Address);
        using var silo = await Silo(
            Product.Granary, clusterId, "first", static options => options.IAmAliveTablePublishTimeout = TimeSpan.FromSeconds(1));
        var stop = silo.WaitForShutdownAsync(Cancellation);

        await store.DeleteAsync(KeyRange.Prefix($"orleans/{clusterId}/membership/silos/"), cancellationToken: Cancellation);

        await stop.WaitAsync(Generous, Cancellation);
        Assert.Equal(74, Environment.ExitCode);
    }

    [Fact]
    public async Task A_remote_caller_gets_the_exception_of_a_store_that_is_down()
    {
        await using var wire = TcpProxy.To(new Uri(servers.Of(Product.Granary).Address).Port);
        var (clusterId, gateway) = (Guid.NewGuid().ToString("N"), LoopbackPorts.Take());
        var builder = Host.CreateApplicationBuilder();
        builder.Logging.ClearProviders();
        builder.Services.AddGranaryClient(options =>
        {
            options.Endpoints.Add($"http://127.0.0.1:{wire.Port}");
            options.CallTimeout = TimeSpan.FromSeconds(5);
        });
        builder.UseOrleans(silo => silo.UseLocalhostClustering(LoopbackPorts.Take(), gateway, null, clusterId, clusterId).AddGranaryGrainStorageAsDefault());
        using var silo = builder.Build();
        await silo.StartAsync(Cancellation);

        // This Orleans client registers nothing from Granary.
        builder = Host.CreateApplicationBuilder();
        builder.Logging.ClearProviders();
        using var client = builder.UseOrleansClient(orleans => orleans.UseLocalhostClustering(gateway, clusterId, clusterId)).Build();
        await client.StartAsync(Cancellation);
        var grain = client.Services.GetRequiredService<IGrainFactory>().GetGrain<ICounterGrain>("a");
        var compacted = await Assert.ThrowsAsync<CompactedException>(() => grain.FailCompacted(7));
        Assert.Equal((7, Grpc.Core.StatusCode.OutOfRange), (compacted.CompactRevision, compacted.StatusCode));

        wire.Set(TcpProxy.Wire.Cut);
        var cause = Assert.IsType<GranaryException>((await Assert.ThrowsAnyAsync<Exception>(() => grain.Add(1))).InnerException);
        Assert.Equal(Grpc.Core.StatusCode.Unavailable, cause.StatusCode);
        Assert.NotNull(cause.InnerException);
        await silo.StopAsync(Cancellation);
    }

    private async Task<IHost> Silo(Product product, string clusterId, string name, Action<ClusterMembershipOptions>? configure = null, bool gossips = true)
    {
        var builder = Host.CreateApplicationBuilder();
        builder.Logging.ClearProviders();
        builder.Services.AddGranaryClient(options => options.Endpoints.Add(servers.Of(product).Address));
        builder.UseOrleans(silo => silo
            .UseGranaryClustering()
            .AddGranaryGrainStorageAsDefault()
            .UseGranaryReminderService()
            .UseGranaryGrainDirectoryAsDefault()
            .UseGranaryLeaseProvider()
            .AddGranaryGrainStorage("PubSubStore")
            .AddMemoryStreams("numbers", static streams =>
            {
                streams.ConfigurePartitioning(Queues);
                streams.UseLeaseBasedQueueBalancer(static balancer => balancer.Configure(static options =>
                    (options.LeaseLength, options.LeaseRenewPeriod, options.LeaseAcquisitionPeriod) = (TimeSpan.FromSeconds(20), TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(1))));
            })
            .Configure<ReminderOptions>(static options => options.MinimumReminderPeriod = TimeSpan.FromSeconds(1))
            .Configure<SiloOptions>(options => options.SiloName = name)
            .Configure<ClusterOptions>(options => (options.ClusterId, options.ServiceId) = (clusterId, clusterId))
            .Configure<ClusterMembershipOptions>(options =>
            {
                options.UseLivenessGossip = gossips;
                configure?.Invoke(options);
            })
            .ConfigureEndpoints(IPAddress.Loopback, LoopbackPorts.Take(), LoopbackPorts.Take()));
        var host = builder.Build();
        await host.StartAsync(Cancellation);
        return host;
    }

    private async Task<IHost> Client(Product product, string clusterId)
    {
        var builder = Host.CreateApplicationBuilder();
        builder.Logging.ClearProviders();
        builder.Services.AddGranaryClient(options => options.Endpoints.Add(servers.Of(product).Address));
        builder.UseOrleansClient(client => client
            .UseGranaryClustering()
            .Configure<ClusterOptions>(options => (options.ClusterId, options.ServiceId) = (clusterId, clusterId)));
        var host = builder.Build();
        await host.StartAsync(Cancellation);
        return host;
    }
}
