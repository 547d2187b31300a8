using System.Net;
using Granary.Orleans.Due;
using Granary.Orleans.Testing;
using Granary.Orleans.Tests.Queues;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Orleans.Tests.OneTxn;

/// <summary>The clocks of more than half of the silos decide what is due.</summary>
public sealed class ClusterClockTests(BothServers servers)
{
    private static readonly DateTimeOffset Start = new(2040, 1, 1, 0, 0, 0, TimeSpan.Zero);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(9, new int[0], new int[0], 9, false)]
    [InlineData(9, new[] { 0 }, new int[0], 0, true)]
    [InlineData(0, new[] { 9 }, new int[0], 0, true)]
    [InlineData(9, new[] { 0, 0 }, new int[0], 0, true)]
    [InlineData(-9, new[] { 0, 0 }, new int[0], 0, true)]
    [InlineData(0, new[] { 0, -9 }, new int[0], 0, false)]
    [InlineData(9, new[] { 9, 0, 0 }, new int[0], 0, true)]
    [InlineData(9, new int[0], new[] { 0 }, 0, false)]
    [InlineData(0, new int[0], new[] { 9, 9 }, 0, false)]
    public void The_time_is_the_latest_that_a_majority_has_reached(int own, int[] active, int[] departed, int day, bool isReported)
    {
        var clock = new ClusterClock(new SetClock { Now = Start.AddDays(own) });

        clock.SetVotes(Array.ConvertAll(active, VoteOf), Array.ConvertAll(departed, VoteOf));

        Assert.Equal(Start.AddDays(day), clock.GetUtcNow(), TimeSpan.FromHours(1));
        Assert.Equal(isReported, clock.FindDisagreement() is not null);

        static ClockVote VoteOf(int day) => new(SiloAddress.New(IPAddress.Loopback, 1, 1), new ClockReading("other", Start.AddDays(day)));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_silo_whose_clock_is_ahead_takes_nothing_and_reports_it()
    {
        await using var cluster = new QueueCluster(servers.Of(Product.Granary).Address);
        var right = new SetClock { Now = Start };
        await AddSilo(cluster, right);
        await cluster.Save("a", new Account { Age = 1 });
        await cluster.Edit("b", new Account { Age = 1 });
        await Schedule(cluster, 2, Start.AddDays(1));

        var wrong = await AddSilo(cluster, new SetClock { Now = Start.AddYears(1) });

        await cluster.In("b", static grain => Task.Run(() => Assert.True(grain.State.RecordExists)), at: wrong);
        await Schedule(cluster, 1, Start.AddDays(-1));
        await cluster.AwaitItem("r", 1);
        await cluster.Await("the clock is logged", () => cluster.Log.CountOf("This silo's clock has 2041") > 0);
        var health = await wrong.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync(Cancellation);
        Assert.Equal(HealthStatus.Degraded, health.Entries["granary-clock"].Status);
        Assert.Equal([1], cluster.ReceivedBy("r"));
        Assert.Equal(["a", "b"], await wrong.Services.GetRequiredService<GrainStates>().List<Account>(typeof(UserGrain)).Keys());

        right.Now = Start.AddDays(1);

        await cluster.AwaitItem("r", 2);
        await cluster.AwaitKeys(cluster.KeyOf("a"), 0);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_test_clock_moves_all_silos_together_also_one_that_restarts_years_ahead()
    {
        await using var cluster = new QueueCluster(servers.Of(Product.Granary).Address);
        var time = new FakeTimeProvider(Start);
        await AddSilo(cluster, time);
        await cluster.Stop(cluster.Hosts[0]);
        await AddSilo(cluster, time);
        var second = await AddSilo(cluster, time);
        await cluster.Save("a", new Account { Age = 1 }, at: second);
        await Schedule(cluster, 1, Start.AddDays(1));
        var tick = new TaskCompletionSource();
        await cluster.In("b", grain => Task.FromResult(
            grain.RegisterGrainTimer(() => Task.FromResult(tick.TrySetResult()), TimeSpan.FromDays(1), Timeout.InfiniteTimeSpan)));

        time.Advance(TimeSpan.FromDays(1));
        await second.Services.WaitForGranaryIdleAsync(Generous, Cancellation);

        Assert.Equal([1], cluster.ReceivedBy("r"));
        Assert.Equal(0, await cluster.CountKeys(cluster.KeyOf("a")));
        await tick.Task.WaitAsync(Generous, Cancellation);
    }

    [Fact]
    public async Task A_jump_of_the_test_clock_fires_a_distant_reminder()
    {
        await using var cluster = new QueueCluster(servers.Of(Product.Granary).Address);
        var time = new ObservedTime(TimeSpan.FromHours(20));
        await AddSilo(cluster, time);
        var reminded = cluster.Grain<IRemindedGrain>("a");
        await reminded.Begin(TimeSpan.FromHours(20));
        await time.Armed.Task.WaitAsync(Generous, Cancellation);

        time.Advance(TimeSpan.FromDays(1));

        await Eventually.Holds("the reminder has fired", async () => await reminded.Count() == 1, Generous, Cancellation);
    }

    private static Task Schedule(QueueCluster cluster, int item, DateTimeOffset dueAt) => cluster.Services
        .GetRequiredService<GranaryScheduler>().ScheduleAsync(cluster.Stream<int>("r"), item, dueAt, cancellationToken: Cancellation);

    private static Task<IHost> AddSilo(QueueCluster cluster, TimeProvider clock) => cluster.AddAccountSilo(silo => silo
        .UseGranaryReminderService()
        .AddGranaryExpiry<Account>(static account => Start.AddDays(account.Age))
        .Services.AddGranaryTestClock(clock));

    // Orleans sets a reminder's timer after its registration has returned.
    private sealed class ObservedTime(TimeSpan awaited) : FakeTimeProvider(ClusterClockTests.Start)
    {
        public TaskCompletionSource Armed { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            var timer = base.CreateTimer(callback, state, dueTime, period);
            if (dueTime == awaited)
            {
                Armed.TrySetResult();
            }

            return timer;
        }
    }
}
