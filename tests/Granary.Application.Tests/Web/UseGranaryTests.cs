using System.Net;
using Granary.Client;
using Granary.Streams;
using Granary.TestShop;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Streams;
using Orleans.TestingHost;

namespace Granary.Application.Tests.Web;

/// <summary>An application keeps its own host, and gets its infrastructure from one line.</summary>
public sealed class UseGranaryTests : WebTest
{
    [Fact]
    public async Task The_store_serves_grains_and_other_clients_and_keeps_everything_across_a_restart()
    {
        var app = await Start();
        await Cart(app, "a").Add();
        await Cart(app, "a").AddUnsaved();
        await Ship(app, "1");
        using var http = new HttpClient();
        Assert.Equal("Healthy", await http.GetStringAsync($"{app.Urls.Single()}/health", Cancellation));
        Assert.Equal(HttpStatusCode.OK, (await http.GetAsync($"{StoreUrl}/kv/shipped/1", Cancellation)).StatusCode);
        await Stop(app);

        app = await Start("Orleans:Streaming:granary-queues:ProviderType=Granary", "ETCD_DATA_DIR=other");

        Assert.Equal(1, Log.CountOf("ignores ETCD_DATA_DIR"));
        Assert.Equal(2, await Cart(app, "a").Count());
        await Ship(app, "2");
        Assert.Equal(2, Log.CountOf("ready to serve client requests"));
        Assert.Equal("*\n", await File.ReadAllTextAsync(Path.Combine(ContentRoot, ".granary", ".gitignore"), Cancellation));
    }

    [Theory]
    [InlineData("Granary:DataDirr=x", "Granary:DataDirr is not a setting. Did you mean Granary:DataDir?")]
    [InlineData("Granary:QuotaBackendBytes=much", "Granary:QuotaBackendBytes")]
    [InlineData("Granary:ListenClientUrls=ftp://127.0.0.1", "Granary:ListenClientUrls")]
    [InlineData("Granary:Name:First=a", "Granary:Name needs a value")]
    [InlineData("Granary:listen-client-urls=http://127.0.0.1:0", "two spellings")]
    [InlineData("Granary=http://127.0.0.1:1", "ConnectionStrings:granary")]
    [InlineData("ConnectionStrings:granary=Endpoynts=x;", "ConnectionStrings:granary cannot be used")]
    public async Task A_wrong_setting_fails_the_start_and_is_named(string setting, string words)
    {
        var refused = await Assert.ThrowsAsync<OrleansConfigurationException>(() => Start(setting));

        Assert.Contains(words, refused.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("^east$", "Granary:Name=east")]
    [InlineData("^own$", "Granary:Name=east", "Orleans:Name=own")]
    [InlineData("^Silo_")]
    public async Task The_silo_has_the_name_of_its_instance_unless_it_has_its_own(string pattern, params string[] settings)
    {
        var app = await Start(settings);

        var silo = Assert.Single(await GrainsOf(app).GetGrain<IManagementGrain>(0).GetDetailedHosts(onlyActive: true, Cancellation));

        Assert.Matches(pattern, silo.SiloName);
    }

    [Fact]
    public async Task A_second_instance_cannot_take_the_directory_but_joins_with_a_connection_string()
    {
        var first = await Start();
        var refused = await Assert.ThrowsAsync<OrleansConfigurationException>(() => Start("Granary:ListenClientUrls=http://127.0.0.1:0"));
        Assert.Contains(".granary", refused.Message, StringComparison.Ordinal);

        var second = await Start($"ConnectionStrings:granary={StoreUrl}");

        await Cart(first, "a").AddUnsaved();
        Assert.Equal(1, await Cart(second, "a").Count());
        await Task.WhenAll(Enumerable.Range(0, 20).Select(order => Ship(second, $"{order}")));
        Assert.Equal(1, Log.CountOf("ignores Granary:ListenClientUrls"));
        await Stop(second);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task The_application_keeps_its_provider_its_options_and_its_filter(bool isBefore)
    {
        var storeCalls = 0;
        var app = await Start(silo =>
        {
            (isBefore ? silo : silo.UseGranary()).AddMemoryGrainStorageAsDefault().UseGranary();
            silo.Configure<ClusterOptions>(static cluster => cluster.ClusterId = "own").AddIncomingGrainCallFilter(call =>
            {
                storeCalls += call.InterfaceName.StartsWith("Granary.Grains.", StringComparison.Ordinal) ? 1 : 0;
                return call.MethodName == nameof(ICartGrain.Describe) ? throw new UnauthorizedAccessException() : call.Invoke();
            });
        });

        await Cart(app, "a").Add();
        await using var lease = await StoreOf(app).GrantLeaseAsync(Generous, Cancellation);

        await Assert.ThrowsAsync<UnauthorizedAccessException>(Cart(app, "a").Describe);
        Assert.Equal(0, storeCalls);
        var stored = (await StoreOf(app).RangeAsync(KeyRange.Prefix("orleans/"), cancellationToken: Cancellation)).KeyValues;
        Assert.Contains(stored, static one => one.Key.ToString().StartsWith("orleans/own/membership/", StringComparison.Ordinal));
        Assert.DoesNotContain(stored, static one => one.Key.ToString().Contains("/cart/a/", StringComparison.Ordinal));
    }

    [Fact]
    public async Task With_a_separate_store_a_grain_subscribes_to_keys_and_nothing_is_written_to_disk()
    {
        await using var server = await TestSupport.Server.Start(Product.Granary, Cancellation);

        var app = await Start($"ConnectionStrings:granary={server.Address}");
        await Ship(app, "1");
        await Stop(app);

        Assert.Empty(Directory.GetFileSystemEntries(ContentRoot));
    }

    [Fact]
    public async Task A_user_that_is_limited_to_the_keys_of_its_service_can_subscribe()
    {
        await using var server = await TestSupport.Server.Start(Product.Granary, Cancellation, "--bcrypt-cost=4");
        var connection = await LimitUser(server, KeyRange.Prefix("orleans/default/"));

        var app = await Start(connection);
        await Ship(app, "1");
        await Stop(app);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_user_that_would_not_learn_of_a_recovery_is_refused()
    {
        const string Notice = "orleans/default/storage/!recovered";
        await using var server = await TestSupport.Server.Start(Product.Granary, Cancellation, "--bcrypt-cost=4");
        var connection = await LimitUser(
            server, KeyRange.Between("orleans/default/", Notice), KeyRange.Between(Notice + "\0", "orleans/default0"));

        var refusal = await Assert.ThrowsAnyAsync<Exception>(() => Start(connection));

        Assert.Contains($"may not read {Notice}", refusal.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_list_of_subscriptions_has_those_of_the_application()
    {
        await Start();

        await Eventually.Holds(
            "it is listed",
            async () => (await Tool.Granary(Cancellation, "streams", $"--endpoints={StoreUrl}")).Output.Contains("invoice/*"),
            Generous,
            Cancellation);
    }

    [Fact]
    public async Task A_service_subscribes_to_keys_beside_a_replica()
    {
        var app = await Start();
        var received = new TaskCompletionSource<long>();
        var streams = app.Services.GetRequiredService<IClusterClient>().GetStreamProvider(CommitStream.ProviderName);
        await streams.GetStream<Commit>(CommitStream.OfKey("color"))
            .SubscribeAsync((commit, _) => Task.FromResult(received.TrySetResult(commit.Revision)));

        var put = await StoreOf(app).PutAsync("color", "red", cancellationToken: Cancellation);

        Assert.Equal(put.Revision, await received.Task.WaitAsync(Generous, Cancellation));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task The_application_keeps_running_while_its_store_restarts_to_become_a_cluster()
    {
        var peers = Enumerable.Range(0, 2).Select(static _ => $"http://127.0.0.1:{LoopbackPorts.Take()}").ToList();
        var first = await Start("Granary:Name=a", $"Granary:ListenPeerUrls={peers[0]}");
        await Cart(first, "a").AddUnsaved();
        await using var admin = new GranaryClient(new GranaryClientOptions { Endpoints = { StoreUrl }, CallTimeout = Generous });

        await admin.Administration.AddMemberAsync([peers[1]], isLearner: true, Cancellation);

        // The unsaved item is checked before the second silo joins, because Orleans can activate a grain twice during a join.
        Assert.Equal(2, await Cart(first, "a").Add());
        var second = await Start(
            "Granary:Name=b", $"Granary:ListenPeerUrls={peers[1]}", "Granary:ListenClientUrls=http://127.0.0.1:0",
            $"Granary:InitialCluster:0=a={peers[0]}", $"Granary:InitialCluster:1=b={peers[1]}", "Granary:InitialClusterState=existing");

        Assert.Equal(2, await Cart(second, "a").Count());
        await Task.WhenAll(Enumerable.Range(0, 20).Select(order => Ship(first, $"{order}")));
    }

    [Fact]
    public async Task Parallel_test_clusters_each_have_a_store_that_their_silos_share()
    {
        await Task.WhenAll(Run(silos: 1), Run(silos: 2));

        static async Task Run(short silos)
        {
            await using var cluster = new InProcessTestClusterBuilder(silos).ConfigureSilo(static (_, silo) => silo.UseGranary()).Build();
            await cluster.DeployAsync();
            Assert.Equal(1, await cluster.Client.GetGrain<ICartGrain>("a").Add());

            foreach (var silo in cluster.Silos.ToList())
            {
                await cluster.RestartSiloAsync(silo);
            }

            Assert.Equal(2, await Cart(cluster.Silos[^1].SiloHost, "a").Add());
            await Ship(cluster.Silos[^1].SiloHost, "1");
        }
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task The_classic_test_cluster_works_too()
    {
        var builder = new TestClusterBuilder(initialSilosCount: 2) { Options = { ConfigureFileLogging = false } };
        await using var cluster = builder.AddSiloBuilderConfigurator<Configurator>().Build();
        await cluster.DeployAsync(Cancellation);

        await Task.WhenAll(Enumerable.Range(0, 20).Select(cart => cluster.Client.GetGrain<ICartGrain>($"{cart}").Add()));

        var carts = KeyRange.Prefix($"orleans/{cluster.Options.ServiceId}/storage/Default/cart/");
        var store = cluster.GetSiloServiceProvider().GetRequiredService<IGranaryClient>();
        Assert.Equal(20, (await store.RangeAsync(carts, cancellationToken: Cancellation)).Count);
    }

    // Returns the setting with which the application connects as that user.
    private static async Task<string> LimitUser(TestSupport.Server server, params KeyRange[] ranges)
    {
        await using var client = new GranaryClient(server.Address);
        var admin = client.Administration;
        foreach (var name in (string[])["root", "shop"])
        {
            await admin.AddUserAsync(name, "secret", Cancellation);
            await admin.AddRoleAsync(name, Cancellation);
            await admin.GrantRoleAsync(name, name, Cancellation);
        }

        foreach (var range in (KeyRange[])[.. ranges, KeyRange.Prefix("orders/"), KeyRange.Prefix("shipped/"), KeyRange.Prefix("billed/")])
        {
            await admin.GrantPermissionAsync("shop", new Permission(range, PermissionKind.ReadWrite), Cancellation);
        }

        await admin.EnableAuthenticationAsync(Cancellation);
        return $"ConnectionStrings:granary=Endpoints={server.Address};UserName=shop;Password=secret";
    }

    private sealed class Configurator : ISiloConfigurator
    {
        public void Configure(ISiloBuilder siloBuilder) => siloBuilder.UseGranary();
    }
}
