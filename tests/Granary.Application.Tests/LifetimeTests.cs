using Granary.Client;
using Granary.Server;
using Granary.TestShop;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Runtime.Placement;

namespace Granary.Application.Tests;

/// <summary>The store serves for as long as code of the application runs.</summary>
public sealed class LifetimeTests : EmbeddedTest
{
    private const string Loss = "may have lost state";

    [Theory]
    [InlineData("memory", false)]
    [InlineData("embedded", false)]
    [InlineData("raft", false)]
    [InlineData("raft", true)]
    public async Task Every_kind_of_call_works_at_each_stage_of_the_start_and_the_stop(string engine, bool isConcurrent)
    {
        var settings = NewServer();
        settings["engine"] = engine;
        var host = await Start(settings, silo =>
        {
            silo.Configure<HostOptions>(options => options.ServicesStartConcurrently = options.ServicesStopConcurrently = isConcurrent);
            silo.Services.AddSingleton<StoreUser>().AddHostedService(static services => services.GetRequiredService<StoreUser>());
            silo.Services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(static services => services.GetRequiredService<StoreUser>());
        });
        var user = host.Services.GetRequiredService<StoreUser>();

        await host.DisposeAsync();

        Assert.Equal(["early start", "active", "service start", "service stop", "inactive", "late stop"], user.Completed);
    }

    [Fact]
    public async Task A_startup_task_uses_state_reminders_and_subscriptions()
    {
        var host = await Start(NewMembers(1)[0], static silo => silo.AddStartupTask(static async (services, cancellationToken) =>
        {
            var cart = services.GetRequiredService<IGrainFactory>().GetGrain<ICartGrain>("early");
            await cart.Add();
            await cart.Remind();
            await services.GetRequiredService<IGranaryClient>().PutAsync("orders/early", "", cancellationToken: cancellationToken);
        }));

        await AwaitKey(host, "ticks/early");
        await AwaitKey(host, "shipped/early");
    }

    [Theory]
    [InlineData(ServiceLifecycleStage.ApplicationServices)]
    [InlineData(ServiceLifecycleStage.Active)]
    public async Task A_failed_startup_task_stops_the_silo_and_the_store(int stage)
    {
        var member = NewMembers(1)[0];
        ISiloStatusOracle? failed = null;
        await Assert.ThrowsAsync<FormatException>(() => Start(member, silo => silo.AddStartupTask(Fail, stage)));

        Assert.Equal(SiloStatus.Dead, failed!.CurrentStatus);
        Assert.Equal(1, await Cart(await Start(member), "cart").Add());

        Task Fail(IServiceProvider services, CancellationToken cancellationToken)
        {
            failed = services.GetRequiredService<ISiloStatusOracle>();
            throw new FormatException("The test makes this task fail.");
        }
    }

    [Fact]
    public async Task A_running_call_finishes_during_the_stop()
    {
        var member = NewMembers(1)[0];
        var host = await Start(member);
        var call = GrainsOf(host).GetGrain<IProbeGrain>("probe").OutlastStop();
        await AwaitKey(host, "waiting");

        await host.DisposeAsync();

        await call;
        Assert.NotNull(await StoreOf(await Start(member)).GetAsync("finished", Cancellation));
    }

    [Fact]
    public async Task Members_keep_the_quorum_for_one_that_stops_slowly()
    {
        var members = NewMembers(3);
        var slow = new BlockedStop();
        var hosts = await Task.WhenAll(
            members.Select((member, index) => Start(member, silo => ConfigureStop(silo, index == 0 ? slow : null))));
        await Task.WhenAll(hosts.Select(static (host, index) => AddUnsavedAt(host, $"cart-{index}")));
        var silos = hosts[0].Services.GetRequiredService<ISiloStatusOracle>();

        var stops = Task.WhenAll(hosts.Select(static host => host.DisposeAsync().AsTask()));
        await Eventually.Holds("the others stop", () => Task.FromResult(silos.GetActiveSilos().Length == 1), Generous, Cancellation);
        await AddUnsavedAt(hosts[0], "cart-3");
        slow.Release.SetResult();
        await stops;

        var host = (await Task.WhenAll(members.Select(member => Start(member))))[0];
        var counts = await Task.WhenAll(Enumerable.Range(0, 4).Select(index => Cart(host, $"cart-{index}").Count()));
        Assert.Equal([1, 1, 1, 1], counts);
        Assert.Equal(0, Log.CountOf(Loss));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Members_that_stop_one_by_one_log_that_the_last_cannot_save()
    {
        var hosts = await Task.WhenAll(NewMembers(2).Select(member => Start(member)));
        PlaceAt(hosts[1]);
        GrainsOf(hosts[1]).GetGrain<IProbeGrain>("probe").OutlastStop().Ignore();
        await AwaitKey(hosts[1], "waiting");
        await hosts[0].DisposeAsync();
        Assert.Equal(1, Log.CountOf("still runs on member-1"));

        await hosts[1].DisposeAsync();
        Assert.Contains("no leader", Assert.Single(Log.Messages, static message => message.Contains(Loss)), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_stop_that_times_out_names_the_setting()
    {
        var host = await Start(NewServer(), static silo => ConfigureStop(silo, new BlockedStop(), TimeSpan.FromMilliseconds(100)));
        await Cart(host, "cart").AddUnsaved();

        await host.DisposeAsync();

        var loss = Assert.Single(Log.Messages, static message => message.Contains(Loss));
        Assert.Contains("HostOptions.ShutdownTimeout", loss, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_stalled_client_does_not_delay_the_grains()
    {
        var settings = NewServer();
        var host = await Start(settings);
        await Cart(host, "cart").AddUnsaved();
        using var stalled = new System.Net.Sockets.TcpClient("127.0.0.1", new Uri(host.HttpUrls[0]).Port);
        var request = "PUT /kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\nExpect: 100-continue\r\n\r\n"u8.ToArray();
        await stalled.GetStream().WriteAsync(request, Cancellation);
        using var responses = new StreamReader(stalled.GetStream());
        Assert.Equal("HTTP/1.1 100 Continue", await responses.ReadLineAsync(Cancellation));
        var store = StoreOf(host);
        var states = KeyRange.Prefix("orleans/granary/storage/");

        var stop = host.DisposeAsync();
        await Eventually.Holds("the cart is saved", async () => (await store.RangeAsync(states)).Count == 1, Generous, Cancellation);
        await stalled.GetStream().WriteAsync("v"u8.ToArray(), Cancellation);

        Assert.Contains("HTTP/1.1 20", await responses.ReadToEndAsync(Cancellation), StringComparison.Ordinal);
        await stop;
    }

    private static void ConfigureStop(ISiloBuilder silo, BlockedStop? blocked, TimeSpan? timeout = null)
    {
        silo.Configure<HostOptions>(options => options.ShutdownTimeout = timeout ?? Generous);
        if (blocked is not null)
        {
            silo.Services.AddSingleton<IHostedService>(blocked);
        }
    }

    private static void PlaceAt(GranaryHost host) =>
        RequestContext.Set(IPlacementDirector.PlacementHintKey, host.Services.GetRequiredService<ILocalSiloDetails>().SiloAddress);

    private static async Task AddUnsavedAt(GranaryHost host, string cart)
    {
        PlaceAt(host);
        Assert.Equal(host.Services.GetRequiredService<ILocalSiloDetails>().Name, await Cart(host, cart).AddUnsaved());
    }

    private sealed class BlockedStop : IHostedService
    {
        public TaskCompletionSource Release { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.WhenAny(Release.Task.WaitAsync(cancellationToken));
    }

    private sealed class StoreUser(IGranaryClient store) : IHostedService, ILifecycleParticipant<ISiloLifecycle>
    {
        public List<string> Completed { get; } = [];

        public Task StartAsync(CancellationToken cancellationToken) => Use("service start");

        public Task StopAsync(CancellationToken cancellationToken) => Use("service stop");

        public void Participate(ISiloLifecycle lifecycle)
        {
            lifecycle.Subscribe("early", ServiceLifecycleStage.ApplicationServices, _ => Use("early start"), _ => Use("late stop"));
            lifecycle.Subscribe("active", ServiceLifecycleStage.Active, _ => Use("active"), _ => Use("inactive"));
        }

        private async Task Use(string stage)
        {
            using var deadline = new CancellationTokenSource(Generous);
            await using var held = await store.LockAsync("lock", cancellationToken: deadline.Token);
            var put = await store.PutAsync(stage, "", cancellationToken: deadline.Token);
            Assert.Single((await store.RangeAsync(KeyRange.Prefix(stage), cancellationToken: deadline.Token)).KeyValues);
            await store.WatchAsync(stage, new WatchOptions { StartRevision = put.Revision }, deadline.Token).FirstAsync(deadline.Token);
            Completed.Add(stage);
        }
    }
}
