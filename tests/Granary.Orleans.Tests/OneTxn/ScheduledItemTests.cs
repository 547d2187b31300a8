using System.Security.Cryptography;
using Granary.Client;
using Granary.Orleans.Due;
using Granary.Orleans.Queues.Scheduling;
using Granary.Orleans.Testing;
using Granary.Orleans.Tests.Queues;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Orleans.Tests.OneTxn;

/// <summary>The order and the limit of scheduled items.</summary>
public sealed class ScheduledItemTests(BothServers servers)
{
    private static readonly DateTimeOffset Start = new(2040, 1, 1, 0, 0, 0, TimeSpan.Zero);
    private static readonly DateTimeOffset Tomorrow = Start.AddDays(1);

    private readonly FakeTimeProvider _time = new(Start);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task Items_with_one_time_arrive_as_they_were_scheduled_whatever_their_IDs(Product product)
    {
        await using var cluster = await StartCluster(servers.Of(product).Address);
        await Schedule(cluster, 39, Tomorrow, "replaced");
        for (var item = 0; item < 20; item++)
        {
            await Schedule(cluster, item, Tomorrow, item % 2 == 0 ? null : $"{99 - item}");
        }

        await cluster.In("a", static grain =>
        {
            for (var item = 20; item < 40; item++)
            {
                grain.Outbox.Schedule(grain.Stream("r"), item, Tomorrow, item == 39 ? "replaced" : item % 2 == 0 ? null : $"{99 - item}");
            }

            return grain.State.WriteStateAsync();
        });

        await Advance(cluster);

        Assert.Equal(Enumerable.Range(0, 40), cluster.ReceivedBy("r"));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Items_with_one_time_keep_their_order_across_pages_and_with_a_low_limit_for_txns()
    {
        await using var server = await Server.Start(Product.Granary, Cancellation, "--max-txn-ops=64");
        await using var cluster = await StartCluster(server.Address);
        foreach (var items in Enumerable.Range(0, 5000).Chunk(20))
        {
            await cluster.In("a", grain =>
            {
                Array.ForEach(items, item => grain.Outbox.Schedule(grain.Stream("r"), item, Tomorrow));
                return grain.State.WriteStateAsync();
            });
        }

        await Advance(cluster);

        Assert.Equal(Enumerable.Range(0, 5000), cluster.ReceivedBy("r"));
    }

    [Fact]
    public async Task Beside_a_burst_only_a_stream_without_earlier_items_is_taken_ahead()
    {
        await using var cluster = await StartCluster(servers.Of(Product.Granary).Address);
        await Schedule(cluster, 1, Tomorrow);
        await Schedule(cluster, 2, Tomorrow.AddHours(1));
        await Scheduler(cluster).ScheduleAsync(cluster.Stream<int>("other"), 3, Tomorrow.AddHours(1), cancellationToken: Cancellation);
        var items = cluster.Services.GetServices<IDueKeys>().OfType<ScheduledItems>().Single();
        var times = await cluster.Services.GetRequiredService<IGranaryClient>()
            .RangeAsync(KeyRange.Prefix(items.Prefix), cancellationToken: Cancellation);

        await items.TakeAhead([.. times.KeyValues.Skip(1)], Cancellation);

        await cluster.AwaitItem("other", 3);
        _time.SetUtcNow(Tomorrow.AddHours(1));
        await cluster.Services.WaitForGranaryIdleAsync(Generous, Cancellation);
        Assert.Equal([1, 2], cluster.ReceivedBy("r"));
    }

    [Fact]
    public async Task An_item_whose_move_fails_is_not_overtaken_and_delays_no_other_stream()
    {
        await using var cluster = await StartCluster(servers.Of(Product.Granary).Address);
        var failures = 0;
        await Schedule(cluster, 1, Tomorrow, "failing");
        await Schedule(cluster, 2, Tomorrow.AddDays(1));
        await Scheduler(cluster).ScheduleAsync(cluster.Stream<int>("other"), 3, Tomorrow.AddDays(1), cancellationToken: Cancellation);
        cluster.Hosts[0].Calls().OnWrite = request => Task.FromResult(
            FaultyCalls.HasKey(request, "/failing") && Interlocked.Increment(ref failures) > 0 ? WriteFault.LostRequest : WriteFault.None);
        _time.SetUtcNow(Tomorrow);
        await cluster.Await("a move has failed", () => Volatile.Read(ref failures) > 0);

        _time.Advance(TimeSpan.FromDays(1));
        await cluster.AwaitItem("other", 3);
        cluster.Hosts[0].Calls().OnWrite = static _ => Task.FromResult(WriteFault.None);

        await cluster.Services.WaitForGranaryIdleAsync(Generous, Cancellation);
        Assert.Equal([1, 2], cluster.ReceivedBy("r"));
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task Concurrent_changes_of_an_ID_leave_only_the_time_key_of_the_last(Product product)
    {
        await using var cluster = await StartCluster(servers.Of(product).Address);

        await Task.WhenAll(Enumerable.Range(1, 60).Select(i => (i % 3) switch
        {
            0 => Schedule(cluster, i, Start.AddDays(i), "id"),
            1 => Scheduler(cluster).CancelAsync(cluster.Stream<int>("r"), "id", Cancellation),
            _ => cluster.In($"{i}", grain =>
            {
                grain.Outbox.Schedule(grain.Stream("r"), i, Start.AddDays(i), "id");
                return grain.State.WriteStateAsync();
            }),
        }));
        await Schedule(cluster, 0, Tomorrow, "id");

        Assert.Equal(1, await cluster.CountKeys($"orleans/{cluster.Id}/due/times/"));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task At_their_limit_items_can_be_replaced_and_they_leave_room_for_states_and_for_their_moves()
    {
        const int QuotaBytes = 16 << 20;
        await using var server = await Server.Start(Product.Granary, Cancellation, $"--quota-backend-bytes={QuotaBytes}");
        await using var cluster = await StartCluster(server.Address);
        var mail = RandomNumberGenerator.GetBytes(50_000);
        var accepted = 0;

        var refusal = await Assert.ThrowsAsync<GranaryException>(async () =>
        {
            for (; accepted < 2 * QuotaBytes / mail.Length; accepted++)
            {
                await ScheduleMail($"{accepted}");
            }
        });

        Assert.Equal(StatusCode.ResourceExhausted, refusal.StatusCode);
        Assert.InRange(accepted * mail.Length, QuotaBytes / 5, QuotaBytes / 3);
        await ScheduleMail("0");
        await cluster.Save("a", new Account { Notes = new string('n', 100_000) });

        // Only the key of a dead letter counts.
        await cluster.Store.PutAsync($"{cluster.Prefix}dead/0-0-{new string('0', 16)}-{QuotaBytes}", "", cancellationToken: Cancellation);
        await Advance(cluster);
        Assert.Equal(0, await cluster.CountKeys($"orleans/{cluster.Id}/due/"));

        Task ScheduleMail(string id) =>
            Scheduler(cluster).ScheduleAsync(cluster.Stream<byte[]>("m", "unread"), mail, Tomorrow, id, Cancellation);
    }

    [Fact]
    public async Task The_wait_for_an_idle_cluster_covers_what_subscribers_publish_and_names_what_remains()
    {
        await using var cluster = await StartCluster(servers.Of(Product.Granary).Address);
        await Schedule(cluster, 1, Tomorrow);
        using (cluster.Block("r"))
        {
            await cluster.Stream<int>("r").OnNextAsync(0);
            var timeout = await Assert.ThrowsAsync<TimeoutException>(
                () => cluster.Services.WaitForGranaryIdleAsync(TimeSpan.Zero, Cancellation));
            Assert.Contains(cluster.Prefix, timeout.Message, StringComparison.Ordinal);
        }

        await cluster.AwaitItem("r", 0);
        cluster.OnItem = (_, item) => Schedule(cluster, item + 1, item == 1 ? Start : Tomorrow.AddTicks(1));
        await Advance(cluster);

        Assert.Equal([0, 1, 2], cluster.ReceivedBy("r"));
    }

    private static GranaryScheduler Scheduler(QueueCluster cluster) => cluster.Services.GetRequiredService<GranaryScheduler>();

    private static Task Schedule(QueueCluster cluster, int item, DateTimeOffset dueAt, string? id = null) =>
        Scheduler(cluster).ScheduleAsync(cluster.Stream<int>("r"), item, dueAt, id, Cancellation);

    private Task Advance(QueueCluster cluster)
    {
        _time.SetUtcNow(Tomorrow);
        return cluster.Services.WaitForGranaryIdleAsync(Generous, Cancellation);
    }

    private async Task<QueueCluster> StartCluster(string address)
    {
        var cluster = new QueueCluster(address);
        await cluster.AddAccountSilo(silo => silo.Services.AddGranaryTestClock(_time));
        return cluster;
    }
}
