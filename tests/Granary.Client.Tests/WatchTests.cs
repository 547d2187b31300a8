using System.Globalization;

namespace Granary.Client.Tests;

/// <summary>
/// A watcher receives each change once and in order, across any interruption. GRANARY_WATCH_CUTS sets the number of interruptions.
/// </summary>
public sealed class WatchTests(BothServers servers, ITestOutputHelper output) : ClientTest(servers)
{
    private static int Cuts => Tier.Count(quick: 3, full: 8, "GRANARY_WATCH_CUTS");

    [Theory]
    [InlineData(Way.Etcd)]
    [InlineData(Way.Granary)]
    [InlineData(Way.InProcess)]
    [InlineData(Way.OrleansClient)]
    public async Task A_watch_delivers_past_and_live_events(Way way)
    {
        await using var client = To(way);
        var first = (await client.PutAsync(Prefix + "a", "1", cancellationToken: Cancellation)).Revision;
        var watching = Take(client, 4, new WatchOptions { StartRevision = first, ReturnPrevious = true });
        await client.PutAsync(Prefix + "a", "2", cancellationToken: Cancellation);
        await client.Txn().Then(Op.Delete(Prefix + "a"), Op.Put(Prefix + "b", "3")).CommitAsync(Cancellation);

        var events = await watching;
        Assert.Equal(
            ["put a=1 was ", "put a=2 was 1", "delete a= was 2", "put b=3 was "],
            events.Select(told => $"{(told.IsDeletion ? "delete" : "put")} {told.Key.ToString()[Prefix.Length..]}={told.Value} was {told.Previous?.Value}"));
        Assert.Equal(events[2].Revision, events[3].Revision);
    }

    [Theory]
    [InlineData(Way.Etcd)]
    [InlineData(Way.Granary)]
    [InlineData(Way.InProcess)]
    [InlineData(Way.OrleansClient)]
    public async Task A_watch_without_a_start_revision_reports_its_creation(Way way)
    {
        await using var client = To(way);
        var before = (await client.PutAsync(Prefix + "a", "before", cancellationToken: Cancellation)).Revision;
        await using var updates = client.WatchAsync(KeyRange.Prefix(Prefix), new WatchOptions { ReportProgress = true }, Cancellation)
            .GetAsyncEnumerator(Cancellation);
        Assert.True(await updates.MoveNextAsync());
        Assert.Empty(updates.Current.Events);
        Assert.True(updates.Current.Revision >= before);

        await client.PutAsync(Prefix + "a", "since", cancellationToken: Cancellation);
        Assert.True(await updates.MoveNextAsync());
        Assert.Equal("since", Assert.Single(updates.Current.Events).Value.ToString());
    }

    [Theory]
    [InlineData(Way.Etcd)]
    [InlineData(Way.Granary)]
    [InlineData(Way.InProcess)]
    [InlineData(Way.OrleansClient)]
    public async Task Kinds_that_are_not_asked_for_are_left_out(Way way)
    {
        await using var client = To(way);
        var start = (await client.PutAsync(Prefix + "a", "1", cancellationToken: Cancellation)).Revision;
        await client.DeleteAsync(Prefix + "a", cancellationToken: Cancellation);
        await client.PutAsync(Prefix + "b", "2", cancellationToken: Cancellation);
        await client.DeleteAsync(Prefix + "b", cancellationToken: Cancellation);

        Assert.All(await Take(client, 2, new WatchOptions { StartRevision = start, ExcludePuts = true }), static told => Assert.True(told.IsDeletion));
        Assert.All(await Take(client, 2, new WatchOptions { StartRevision = start, ExcludeDeletions = true }), static told => Assert.False(told.IsDeletion));
    }

    [Theory]
    [InlineData(Way.Etcd)]
    [InlineData(Way.Granary)]
    [InlineData(Way.InProcess)]
    [InlineData(Way.OrleansClient)]
    public async Task A_fragmented_revision_is_delivered_whole(Way way)
    {
        await using var client = To(way);
        for (var i = 0; i < 20; i++)
        {
            await client.PutAsync($"{Prefix}{i:00}", new byte[400_000], cancellationToken: Cancellation);
        }

        var start = (await client.DeleteAsync(KeyRange.Prefix(Prefix), cancellationToken: Cancellation)).Revision;
        await using var updates = client.WatchAsync(
            KeyRange.Prefix(Prefix), new WatchOptions { StartRevision = start, ReturnPrevious = true },
            Cancellation).GetAsyncEnumerator(Cancellation);
        Assert.True(await updates.MoveNextAsync());
        Assert.Equal(20, updates.Current.Events.Count);
        Assert.All(updates.Current.Events, static told => Assert.Equal(400_000, told.Previous!.Value.Length));
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task A_watch_of_what_is_compacted_says_so(Product product)
    {
        await using var server = await Server.Start(product, Cancellation);
        await using var client = new GranaryClient(server.Address);
        var first = (await client.PutAsync("a", "1", cancellationToken: Cancellation)).Revision;
        var last = (await client.PutAsync("a", "2", cancellationToken: Cancellation)).Revision;
        await client.CompactAsync(last, waitForRemoval: true, Cancellation);

        var compacted = await Assert.ThrowsAsync<CompactedException>(() => Take(client, 1, new WatchOptions { StartRevision = first }, KeyRange.All));
        Assert.Equal(last, compacted.CompactRevision);
        await Assert.ThrowsAsync<CompactedException>(() => client.RangeAsync("a", new RangeOptions { Revision = first }, Cancellation));
        await Assert.ThrowsAsync<CompactedException>(() => client.CompactAsync(last, cancellationToken: Cancellation));
    }

    [Theory]
    [InlineData(Way.Etcd)]
    [InlineData(Way.Granary)]
    [InlineData(Way.InProcess)]
    [InlineData(Way.OrleansClient)]
    public async Task A_canceled_watch_ends_with_a_cancellation(Way way)
    {
        await using var client = To(way);
        using var timeout = new CancellationTokenSource();
        await using var updates = client.WatchAsync(Prefix, new WatchOptions { ReportProgress = true }, timeout.Token)
            .GetAsyncEnumerator(Cancellation);
        Assert.True(await updates.MoveNextAsync());
        var waiting = updates.MoveNextAsync().AsTask();
        await timeout.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting);
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task No_event_is_lost_or_repeated_while_the_wire_is_cut_every_second(Product product)
    {
        const int Keys = 100;
        await using var proxy = TcpProxy.To(new Uri(Of(product).Address).Port);
        await using var direct = To(product);
        await using var client = new GranaryClient($"http://127.0.0.1:{proxy.Port}");
        var start = (await direct.PutAsync(Prefix, "start", cancellationToken: Cancellation)).Revision;
        List<(long Revision, string Key, string Value)> written = [(start, Prefix, "start")];
        List<(long Revision, string Key, string Value)> told = [];
        var count = 0;
        using var enough = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        var writing = Task.Run(Write, Cancellation);
        var watching = Task.Run(Watch, Cancellation);

        using var seconds = new PeriodicTimer(TimeSpan.FromSeconds(1));
        for (var cut = 0; cut < Cuts; cut++)
        {
            // Each cut happens while events flow, after some have arrived over the new connection.
            var seen = Volatile.Read(ref count);
            await seconds.WaitForNextTickAsync(Cancellation);
            await Reaches(seen + 1);
            proxy.Set(TcpProxy.Wire.Cut);
            proxy.Set(TcpProxy.Wire.Whole);
        }

        await enough.CancelAsync();
        await writing;
        await Reaches(written.Count);
        await ending.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => watching);
        Assert.Equal(written, told);
        output.WriteLine($"{product}: {Cuts} cuts, {written.Count} events, all told once and in order.");

        // Two keys in each revision.
        async Task Write()
        {
            for (var number = 0; !enough.IsCancellationRequested; number++)
            {
                var (value, first, second) = ($"{number}", $"{Prefix}{number % Keys}a", $"{Prefix}{number % Keys}b");
                var revision = (await direct.Txn().Then(Op.Put(first, value), Op.Put(second, value)).CommitAsync(Cancellation)).Revision;
                written.Add((revision, first, value));
                written.Add((revision, second, value));
            }
        }

        async Task Watch()
        {
            await foreach (var update in client.WatchAsync(KeyRange.Prefix(Prefix), new WatchOptions { StartRevision = start }, ending.Token))
            {
                Assert.All(update.Events, one => Assert.True(one.Revision <= update.Revision));
                told.AddRange(update.Events.Select(static one => (one.Revision, one.Key.ToString(), one.Value.ToString())));
                Volatile.Write(ref count, told.Count);
            }
        }

        Task Reaches(int events) => Eventually.Holds(
            "the watch goes on",
            async () =>
            {
                if (watching.IsCompleted || writing.IsFaulted)
                {
                    await (watching.IsCompleted ? watching : writing);
                }

                return Volatile.Read(ref count) >= events;
            },
            Generous,
            Cancellation);
    }

    private Task<List<WatchEvent>> Take(GranaryClient client, int count, WatchOptions options) => Take(client, count, options, KeyRange.Prefix(Prefix));

    private static async Task<List<WatchEvent>> Take(GranaryClient client, int count, WatchOptions options, KeyRange range)
    {
        List<WatchEvent> events = [];
        await foreach (var update in client.WatchAsync(range, options, Cancellation))
        {
            events.AddRange(update.Events);
            if (events.Count >= count)
            {
                break;
            }
        }

        return events;
    }
}
