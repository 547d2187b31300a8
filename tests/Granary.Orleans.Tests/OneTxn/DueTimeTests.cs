using Granary.Orleans.Tests.Queues;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Orleans.Tests.OneTxn;

/// <summary>Scheduled items and expiring states, by a clock that the test sets.</summary>
public sealed class DueTimeTests(BothServers servers)
{
    private static readonly DateTimeOffset Start = new(2040, 1, 1, 0, 0, 0, TimeSpan.FromHours(2));

    private readonly FakeTimeProvider _time = new(Start.ToUniversalTime());

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task Items_arrive_in_the_order_of_their_times_unless_they_are_replaced_or_canceled(Product product)
    {
        await using var cluster = await StartCluster(product);
        var scheduler = cluster.Services.GetRequiredService<GranaryScheduler>();
        var stream = cluster.Stream<int>("r");
        await scheduler.ScheduleAsync(stream, 3, Day(3), cancellationToken: Cancellation);
        await scheduler.ScheduleAsync(stream, -1, Day(1), "ä/!", Cancellation);
        await scheduler.ScheduleAsync(stream, -2, Day(1), "canceled", Cancellation);
        await scheduler.ScheduleAsync(stream, -3, Day(1), "canceled by the grain", Cancellation);
        Assert.True(await scheduler.CancelAsync(stream, "canceled", Cancellation));
        await cluster.In("a", static grain =>
        {
            grain.Outbox.Schedule(grain.Stream("r"), -4, Day(1), "ä/!");
            grain.Outbox.Schedule(grain.Stream("r"), 4, Day(4), "ä/!");
            grain.Outbox.Schedule(grain.Stream("r"), 2, Day(2));
            grain.Outbox.Cancel(grain.Stream("r"), "canceled by the grain");
            return grain.State.WriteStateAsync();
        });
        Assert.Equal(6, await cluster.CountKeys(DuePrefix(cluster)));

        _time.SetUtcNow(Day(2).AddTicks(-1));
        await scheduler.ScheduleAsync(stream, 1, Day(-1), cancellationToken: Cancellation);
        await cluster.AwaitItem("r", 1);
        Assert.Equal([1], cluster.ReceivedBy("r"));

        _time.SetUtcNow(Day(4));
        await cluster.AwaitItem("r", 4);
        Assert.Equal([1, 2, 3, 4], cluster.ReceivedBy("r"));
        Assert.Equal(0, await cluster.CountKeys(DuePrefix(cluster)));
        Assert.False(await scheduler.CancelAsync(stream, "ä/!", Cancellation));
    }

    [Fact]
    public async Task Items_that_fell_due_while_no_silo_ran_arrive_once_and_take_nothing_from_the_backlog_before()
    {
        await using var cluster = await StartCluster(queues: static queues => queues.MaxBacklogBytes = 20_000);
        var scheduler = cluster.Services.GetRequiredService<GranaryScheduler>();
        await Task.WhenAll(Enumerable.Range(0, 1200).Select(item =>
            scheduler.ScheduleAsync(cluster.Stream<int>($"{item % 2}"), item, Day(1).AddTicks(item), cancellationToken: Cancellation)));
        await cluster.Stream<int>("0").OnNextAsync(-1);
        await cluster.AwaitEntries(0);
        await cluster.Stop(cluster.Hosts[0]);

        _time.SetUtcNow(Day(2));
        await AddSilo(cluster);

        await cluster.AwaitKeys(DuePrefix(cluster), 0);
        await cluster.AwaitEntries(0);
        Assert.Equal(Enumerable.Range(-1, 1201), cluster.ReceivedBy("0").Concat(cluster.ReceivedBy("1")).Order());
    }

    [Fact]
    public async Task Another_silo_takes_the_items_that_the_newest_one_cannot()
    {
        await using var cluster = await StartCluster();
        (await AddSilo(cluster)).Calls().OnWrite =
            static request => Task.FromResult(FaultyCalls.HasKey(request, "/due/") ? WriteFault.LostRequest : WriteFault.None);
        var scheduler = cluster.Services.GetRequiredService<GranaryScheduler>();
        await scheduler.ScheduleAsync(cluster.Stream<int>("r"), 1, Day(1), cancellationToken: Cancellation);

        _time.SetUtcNow(Day(1));

        await cluster.AwaitItem("r", 1);
    }

    [Fact]
    public async Task A_state_is_cleared_with_its_entries_at_its_stored_time_with_any_writer()
    {
        await using var cluster = new QueueCluster(servers.Of(Product.Granary).Address);
        await cluster.AddAccountSilo();
        await cluster.Save("before the declaration", new Account { Age = 1, Email = "early" });
        await cluster.Stop(cluster.Hosts[0]);
        await AddSilo(cluster, Expiring);
        await cluster.Save("moved", new Account { Age = 1, Email = "moved" });
        await cluster.Save("moved", new Account { Age = 3, Email = "moved" });
        await cluster.Save("never", new Account { Email = "never" });
        await cluster.Save("own", new Account { Age = 2, Email = "own", Notes = new string('n', 2 * AccountCluster.ChunkBytes) });
        await cluster.Edit("foreign", new Account { Age = 2, Email = "foreign" });

        _time.SetUtcNow(Day(2));

        var states = cluster.KeyOf("")[..^"/state".Length];
        await cluster.AwaitKeys(states, 2);
        Assert.Equal(["moved", "never"], await cluster.States().FindByPrefix<Account>("email", "").Keys());
        await cluster.Save("own", new Account { Email = "early" });
    }

    [Fact]
    public async Task An_active_grain_does_not_serve_its_expired_state_even_if_no_timer_has_fired()
    {
        await using var cluster = new QueueCluster(servers.Of(Product.Granary).Address);
        var clock = new SetClock { Now = Start };
        await AddSilo(cluster, silo => Expiring(silo.ConfigureServices(services => services.AddSingleton<TimeProvider>(clock))));
        await cluster.Save("a", new Account { Age = 1 });

        clock.Now = Day(1);

        await cluster.In("a", static grain =>
        {
            Assert.Equal((false, 0), (grain.State.RecordExists, grain.State.State.Age));
            return grain.State.WriteStateAsync();
        });
    }

    [Fact]
    public async Task An_activation_ends_when_its_state_expires()
    {
        await using var cluster = new QueueCluster(servers.Of(Product.Granary).Address);
        await AddSilo(cluster, Expiring);
        await cluster.Save("a", new Account { Age = 1 });
        Task? deactivated = null;
        await cluster.In("a", grain => Task.FromResult(deactivated = grain.GrainContext.Deactivated));

        _time.SetUtcNow(Day(1));

        await deactivated!.WaitAsync(Generous, Cancellation);
    }

    [Fact]
    public async Task A_time_without_a_zone_clears_nothing_and_is_refused_in_a_write()
    {
        await using var cluster = new QueueCluster(servers.Of(Product.Granary).Address);
        await AddSilo(cluster, static silo => silo.AddGranaryExpiry<Account>(static account => new DateTime(account.Age + 1, 1, 1)));
        await cluster.Edit("a", new Account { Age = 2000 });

        await cluster.In("a", static async grain =>
        {
            Assert.Equal(2000, grain.State.State.Age);
            var refusal = await Assert.ThrowsAsync<OrleansException>(grain.State.WriteStateAsync);
            Assert.Contains("DateTime.SpecifyKind", refusal.Message, StringComparison.Ordinal);
        });
        await cluster.Save("a", new Account());
    }

    private static DateTimeOffset Day(int day) => Start.AddDays(day);

    private static string DuePrefix(QueueCluster cluster) => cluster.IndexPrefix.Replace("indexes", "due", StringComparison.Ordinal);

    private static void Expiring(ISiloBuilder silo) => silo
        .AddGranaryIndex<Account>("email", static account => account.Email, unique: true)
        .AddGranaryExpiry<Account>(static account => account.Age == 0 ? default(DateTimeOffset) : Day(account.Age));

    private async Task<QueueCluster> StartCluster(Product product = Product.Granary, Action<GranaryQueueOptions>? queues = null)
    {
        var cluster = new QueueCluster(servers.Of(product).Address);
        cluster.Options += queues;
        await AddSilo(cluster);
        return cluster;
    }

    private Task<IHost> AddSilo(QueueCluster cluster, Action<ISiloBuilder>? configure = null) => cluster.AddAccountSilo(silo =>
    {
        silo.Services.AddSingleton<TimeProvider>(_time).AddKeyedSingleton(KeyedService.AnyKey, TimeProvider.System);
        configure?.Invoke(silo);
    });
}
