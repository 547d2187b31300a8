using System.Collections.Concurrent;
using Granary.Client;
using Granary.TestShop;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Runtime.Placement;

namespace Granary.Application.Tests;

/// <summary>The store serves for as long as code of the application runs.</summary>
public sealed class LifetimeTests : WebTest
{
    private const string Loss = "may have lost state";

    [Theory]
    [InlineData("memory", false)]
    [InlineData("embedded", false)]
    [InlineData("raft", false)]
    [InlineData("raft", true)]
    public async Task Every_kind_of_call_works_at_each_stage_of_the_start_and_the_stop(string engine, bool isConcurrent)
    {
        var app = await Start(Configure, $"Granary:Engine={engine}");
        var user = app.Services.GetRequiredService<StoreUser>();

        await Stop(app);

        Assert.Equal(["active", "early start", "inactive", "late stop", "service start", "service stop"], user.Completed.Order());

        void Configure(ISiloBuilder silo)
        {
            silo.UseGranary();
            silo.Configure<HostOptions>(options => options.ServicesStartConcurrently = options.ServicesStopConcurrently = isConcurrent);
            silo.Services.AddSingleton<StoreUser>().AddHostedService(static services => services.GetRequiredService<StoreUser>());
            silo.Services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(static services => services.GetRequiredService<StoreUser>());
        }
    }

    [Fact]
    public async Task A_startup_task_uses_state_reminders_and_subscriptions()
    {
        var app = await Start(Configure, NewMembers(1)[0]);

        await AwaitKey(app, "ticks/early");
        await AwaitKey(app, "shipped/early");

        static void Configure(ISiloBuilder silo) => silo.UseGranary().AddStartupTask(Use)
            .Configure<ReminderOptions>(static reminders => reminders.MinimumReminderPeriod = TimeSpan.FromSeconds(1));

        static async Task Use(IServiceProvider services, CancellationToken cancellationToken)
        {
            var cart = services.GetRequiredService<IGrainFactory>().GetGrain<ICartGrain>("early");
            await cart.Add();
            await cart.Remind();
            await services.GetRequiredService<IGranaryClient>().PutAsync("orders/early", "", cancellationToken: cancellationToken);
        }
    }

    [Theory]
    [InlineData(ServiceLifecycleStage.ApplicationServices)]
    [InlineData(ServiceLifecycleStage.Active)]
    public async Task After_a_failed_startup_task_the_next_start_has_the_directory_and_the_ports(int stage)
    {
        var member = NewMembers(1)[0];

        await Assert.ThrowsAsync<FormatException>(() => Start(silo => silo.UseGranary().AddStartupTask(Fail, stage), member));

        Assert.Equal(1, await Cart(await Start(member), "cart").Add());

        static Task Fail(IServiceProvider services, CancellationToken cancellationToken) =>
            throw new FormatException("The test makes this task fail.");
    }

    [Fact]
    public async Task A_running_call_finishes_during_the_stop()
    {
        var member = NewMembers(1)[0];
        var app = await Start(member);
        var call = GrainsOf(app).GetGrain<IProbeGrain>("probe").OutlastStop();
        await AwaitKey(app, "waiting");

        await Stop(app);

        await call;
        Assert.NotNull(await StoreOf(await Start(member)).GetAsync("finished", Cancellation));
    }

    [Fact]
    public async Task Members_keep_the_quorum_for_one_that_stops_slowly()
    {
        var members = NewMembers(3);
        var slow = new BlockedStop();
        var apps = await Task.WhenAll(
            members.Select((member, index) => Start(silo => ConfigureStop(silo, index == 0 ? slow : null), member)));
        await Task.WhenAll(apps.Select(static (app, index) => AddUnsavedAt(app, $"cart-{index}")));
        var silos = apps[0].Services.GetRequiredService<ISiloStatusOracle>();

        var stops = Task.WhenAll(apps.Select(Stop));
        await Eventually.Holds("the others stop", () => Task.FromResult(silos.GetActiveSilos().Length == 1), Generous, Cancellation);
        await AddUnsavedAt(apps[0], "cart-3");
        slow.Release.SetResult();
        await stops;

        var restarted = (await Task.WhenAll(members.Select(member => Start(member))))[0];
        var counts = await Task.WhenAll(Enumerable.Range(0, 4).Select(index => Cart(restarted, $"cart-{index}").Count()));
        Assert.Equal([1, 1, 1, 1], counts);
        Assert.Equal(0, Log.CountOf(Loss));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Members_that_stop_one_by_one_log_that_the_last_cannot_save()
    {
        var apps = await Task.WhenAll(NewMembers(3).Select(member => Start(member)));
        await AddUnsavedAt(apps[2], "cart");
        await Stop(apps[0]);
        await Stop(apps[1]);
        Assert.Equal(1, Log.CountOf("still runs on member-2"));

        await Stop(apps[2]);
        Assert.Contains("no quorum", Assert.Single(Log.Messages, static message => message.Contains(Loss)), StringComparison.Ordinal);
    }

    private static void ConfigureStop(ISiloBuilder silo, BlockedStop? blocked)
    {
        silo.UseGranary().Configure<HostOptions>(static options => options.ShutdownTimeout = Generous);
        if (blocked is not null)
        {
            silo.Services.AddSingleton<IHostedService>(blocked);
        }
    }

    private static async Task AddUnsavedAt(WebApplication app, string cart)
    {
        var silo = app.Services.GetRequiredService<ILocalSiloDetails>();
        RequestContext.Set(IPlacementDirector.PlacementHintKey, silo.SiloAddress);
        Assert.Equal(silo.Name, await Cart(app, cart).AddUnsaved());
    }

    private sealed class BlockedStop : IHostedService
    {
        public TaskCompletionSource Release { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.WhenAny(Release.Task.WaitAsync(cancellationToken));
    }

    private sealed class StoreUser(IGranaryClient store) : IHostedService, ILifecycleParticipant<ISiloLifecycle>
    {
        public ConcurrentBag<string> Completed { get; } = [];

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
