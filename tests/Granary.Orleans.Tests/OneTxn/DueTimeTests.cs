using System.Globalization;
using Granary.Orleans.Expiry;
using Granary.Orleans.Testing;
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

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_bad_state_keeps_no_later_one_from_expiring()
    {
        await using var cluster = new QueueCluster(servers.Of(Product.Granary).Address);
        await cluster.AddAccountSilo();
        await cluster.Save("a bad one", new Account { Notes = "no date" });
        await cluster.Save("z", new Account { Notes = "2030-01-01Z" });

        // They fill the first page of the build.
        foreach (var part in Enumerable.Range(0, 2000).Chunk(100))
        {
            await cluster.Store.Txn().Then([.. part.Select(i => Op.Put(cluster.KeyOf($"m{i}"), "{}"))]).CommitAsync(Cancellation);
        }

        await cluster.Stop(cluster.Hosts[0]);
        await AddSilo(cluster, static silo => silo.AddGranaryExpiry<Account>(
            static account => account.Notes == "" ? null : DateTimeOffset.Parse(account.Notes, CultureInfo.InvariantCulture)));

        await cluster.AwaitKeys(cluster.KeyOf("z"), 0);
        var status = await cluster.States().GetIndexStatusAsync<Account>("expiry", Cancellation);
        Assert.Contains("Change or clear the state of user/a bad one", status.Description, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_time_before_2000_clears_nothing_even_if_an_earlier_release_has_stored_its_entry()
    {
        await using var cluster = new QueueCluster(servers.Of(Product.Granary).Address);
        static void Configure(ISiloBuilder silo) => silo.AddGranaryExpiry<Account>(static one => default(DateTimeOffset).AddYears(one.Age));
        await AddSilo(cluster, Configure);
        await cluster.Save("unset", new Account { Age = 10 });
        await cluster.Save("later", new Account { Age = 3000 });
        await cluster.AwaitIndex("expiry");
        await cluster.Stop(cluster.Hosts[0]);
        var stored = await cluster.Store.RangeAsync(KeyRange.Prefix(cluster.IndexPrefix), cancellationToken: Cancellation);
        var later = $"{stored.KeyValues.Single(static one => $"{one.Key}".Contains("/later/", StringComparison.Ordinal)).Key}";
        var released = later.Replace("/d3001-", "/d0011-").Replace("/later/", "/unset/");
        var checks = KeyRange.Prefix($"{later[..later.IndexOf("entries/", StringComparison.Ordinal)]}builds/");
        await cluster.Store.Txn().Then(Op.Put(released, ""), Op.Delete(checks)).CommitAsync(Cancellation);

        await AddSilo(cluster, Configure);

        await cluster.AwaitKeys(released, 0);
        Assert.Equal(["later", "unset"], await cluster.States().List<Account>(typeof(UserGrain)).Keys());
        Assert.Equal(["later"], await cluster.States().FindInRange<Account>("expiry").Keys());
        Assert.Equal(0, cluster.Log.CountOf("Building the index"));
    }

    [Fact]
    public void A_time_before_2000_is_not_set_and_one_beyond_the_calendar_is_refused()
    {
        var first = new DateTime(2000, 1, 1, 0, 0, 0, DateTimeKind.Utc);
        Func<DateTime, DateTime>[] unset =
            [static time => time.AddYears(10), static _ => DateTime.UnixEpoch.AddYears(1), _ => first.AddTicks(-1)];

        Assert.All(unset, static select => Assert.Empty(StateExpiry.Of(select).Index.ValuesOf(default(DateTime))));
        var beyond = StateExpiry.Of(static (DateTime time) => time.AddDays(-1));
        var refusal = Assert.Throws<ArgumentException>(() => beyond.Index.ValuesOf(default(DateTime)));
        Assert.Contains("Let the selector return null", refusal.Message, StringComparison.Ordinal);
        Assert.Null(beyond.TimeOf(default(DateTime)));
        Assert.Equal(first, StateExpiry.Of(static (DateTime time) => time).TimeOf(first));
        Assert.Throws<ArgumentException>(() => StateExpiry.Of(static (List<DateTime> all) => all[0]).Index.ValuesOf(new List<DateTime>()));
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
        silo.Services.AddGranaryTestClock(_time);
        configure?.Invoke(silo);
    });
}
