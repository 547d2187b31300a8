using System.Diagnostics;
using Google.Protobuf;
using Granary.Grains.Watches;
using Granary.Protos;
using Granary.TestSupport;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.Server.Tests.Watches;

/// <summary>The cost of a watch stream whose client does not read, and cleanup after streams close.</summary>
public sealed class WatchTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Ten_thousand_closed_streams_leak_nothing()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        using var counters = new Counters(server);
        for (var round = 0; round < 10; round++)
        {
            using var leave = new CancellationTokenSource();
            var streams = new List<AsyncDuplexStreamingCall<WatchRequest, WatchResponse>>();
            for (var i = 0; i < 1000; i++)
            {
                streams.Add(new Watch.WatchClient(server.Channel).Watch(cancellationToken: leave.Token));
            }

            await Task.WhenAll(streams.Select(async (stream, i) =>
            {
                await Create(stream, new WatchCreateRequest { Key = Bytes($"k{i % 10}") });
                await Create(stream, new WatchCreateRequest { Key = Bytes("k"), RangeEnd = Bytes("l"), StartRevision = 1 });
            }));
            await server.Kv.PutAsync(new PutRequest { Key = Bytes("k1") }, cancellationToken: Cancellation);
            await Eventually.Holds(
                "all watchers are counted, also those that move from one state to the next meanwhile",
                () => Task.FromResult(counters["granary.watch.streams"] == 1000 && Watchers(counters) == 2000),
                Generous,
                Cancellation);

            await leave.CancelAsync();
            foreach (var stream in streams)
            {
                stream.Dispose();
            }

            await Eventually.Holds(
                "all watchers are freed",
                () => Task.FromResult(counters["granary.watch.streams"] == 0 && Watchers(counters) == 0),
                Generous,
                Cancellation);
        }

        Assert.Equal(0, server.Services.GetRequiredService<WatchStreams>().Count);
        await Eventually.Holds("all snapshots are freed", () => Task.FromResult(server.Replica.OpenViewCount == 1), Generous, Cancellation);
    }

    [Fact]
    public async Task A_client_that_does_not_read_delays_no_other_and_catches_up_later()
    {
        await using var server = await InProcessServer.Start(Cancellation, options => options with { WatchStreamBufferBytes = 64 << 10 });
        using var counters = new Counters(server);
        using var slowChannel = Channels.To("http://" + server.Channel.Target);
        using var slow = new Watch.WatchClient(slowChannel).Watch(cancellationToken: Cancellation);
        using var quick = new Watch.WatchClient(server.Channel).Watch(cancellationToken: Cancellation);
        await Create(slow, new WatchCreateRequest { Key = Bytes("k"), PrevKv = true });
        await Create(quick, new WatchCreateRequest { Key = Bytes("k") });

        const int Puts = 400;
        var value = ByteString.CopyFrom(new byte[100_000]);
        var reading = Revisions(quick, Puts);
        for (var i = 0; i < Puts; i++)
        {
            await server.Kv.PutAsync(new PutRequest { Key = Bytes("k"), Value = value }, cancellationToken: Cancellation);
        }

        var expected = Enumerable.Range(2, Puts).Select(revision => (long)revision).ToList();
        Assert.Equal(expected, await reading.WaitAsync(Generous, Cancellation));
        Assert.True(counters["granary.watch.fell_behind"] > 0, counters.ToString());
        Assert.Equal(1, Watchers(counters) - counters["granary.watch.watchers.synced"]);

        Assert.Equal(expected, await Revisions(slow, Puts).WaitAsync(Generous, Cancellation));
        await Eventually.Holds(
            "it is live again", () => Task.FromResult(counters["granary.watch.watchers.synced"] == 2), Generous, Cancellation);
        await server.Kv.PutAsync(new PutRequest { Key = Bytes("k") }, cancellationToken: Cancellation);
        Assert.Equal([Puts + 2L], await Revisions(slow, 1).WaitAsync(Generous, Cancellation));
    }

    [Fact]
    public async Task A_lagging_watch_is_canceled_as_compacted()
    {
        await using var server = await InProcessServer.Start(Cancellation, options => options with { WatchStreamBufferBytes = 64 << 10 });
        using var counters = new Counters(server);
        using var slow = new Watch.WatchClient(server.Channel).Watch(cancellationToken: Cancellation);
        await Create(slow, new WatchCreateRequest { Key = Bytes("k") });
        var value = ByteString.CopyFrom(new byte[100_000]);
        for (var i = 0; i < 400; i++)
        {
            await server.Kv.PutAsync(new PutRequest { Key = Bytes("k"), Value = value }, cancellationToken: Cancellation);
        }

        await Eventually.Holds(
            "it has fallen behind", () => Task.FromResult(counters["granary.watch.watchers.stalled"] == 1), Generous, Cancellation);
        var compacted = (await server.Kv.CompactAsync(
            new CompactionRequest { Revision = 401 }, cancellationToken: Cancellation)).Header.Revision;

        long last = 1;
        while (await slow.ResponseStream.MoveNext(Cancellation) && !slow.ResponseStream.Current.Canceled)
        {
            Assert.NotEmpty(slow.ResponseStream.Current.Events);
            Assert.All(slow.ResponseStream.Current.Events, one => Assert.Equal(++last, one.Kv.ModRevision));
        }

        Assert.Equal(401, compacted);
        Assert.Equal((401, "", 0), (slow.ResponseStream.Current.CompactRevision, slow.ResponseStream.Current.CancelReason, slow.ResponseStream.Current.Header.Revision));
        Assert.InRange(last, 2, 400);

        // The stream itself stays open.
        await Create(slow, new WatchCreateRequest { Key = Bytes("k"), StartRevision = 401 });
        Assert.Equal([401L], await Revisions(slow, 1).WaitAsync(Generous, Cancellation));
    }

    // Many rounds, because the final responses race with closing the connection.
    [Fact]
    public async Task Shutdown_ends_every_stream_immediately_with_a_status()
    {
        for (var round = 0; round < Tier.Count(quick: 5, full: 25); round++)
        {
            var server = await InProcessServer.Start(Cancellation);
            using var channel = Channels.To("http://" + server.Channel.Target);
            using var watch = new Watch.WatchClient(channel).Watch(cancellationToken: Cancellation);
            await Create(watch, new WatchCreateRequest { Key = Bytes("k") });
            var ending = Assert.ThrowsAsync<RpcException>(() => watch.ResponseStream.MoveNext(Cancellation));
            var start = Stopwatch.GetTimestamp();
            await server.DisposeAsync();
            var end = await ending.WaitAsync(Generous, Cancellation);
            Assert.True(end.StatusCode == StatusCode.Unavailable, $"round {round}: {end}");
            Assert.True(Stopwatch.GetElapsedTime(start) < TimeSpan.FromSeconds(9), "the shutdown waited for the stream");
        }
    }

    [Fact]
    public async Task Shutdown_ends_a_stream_with_a_status_while_it_is_sending()
    {
        var server = await InProcessServer.Start(Cancellation);
        using var channel = Channels.To("http://" + server.Channel.Target);
        using var watch = new Watch.WatchClient(channel).Watch(cancellationToken: Cancellation);
        await Create(watch, new WatchCreateRequest { Key = Bytes("k") });

        // The events exceed the flow control window, so the server is in a write when it stops.
        for (var i = 0; i < 40; i++)
        {
            await server.Kv.PutAsync(new() { Key = Bytes("k"), Value = Bytes(new string('v', 100_000)) }, cancellationToken: Cancellation);
        }

        using var idle = new Watch.WatchClient(channel).Watch(cancellationToken: Cancellation);
        await Create(idle, new WatchCreateRequest { Key = Bytes("idle") });
        var stopping = server.DisposeAsync();
        await Assert.ThrowsAsync<RpcException>(() => idle.ResponseStream.MoveNext(Cancellation));
        var end = await Assert.ThrowsAsync<RpcException>(
            async () => await watch.ResponseStream.ReadAllAsync(Cancellation).CountAsync(Cancellation));
        await stopping;
        Assert.Equal(StatusCode.Unavailable, end.StatusCode);
    }

    [Fact]
    public async Task Revisions_of_many_writers_reach_every_watcher_in_order_without_a_gap_while_watchers_come_and_go()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        const int Writers = 8;
        const int Puts = 500;
        using var live = new Watch.WatchClient(server.Channel).Watch(cancellationToken: Cancellation);
        await Create(live, new WatchCreateRequest { Key = Bytes("k"), RangeEnd = Bytes("l") });
        var writing = Task.WhenAll(Enumerable.Range(0, Writers).Select(async writer =>
        {
            for (var i = 0; i < Puts; i++)
            {
                await server.Kv.PutAsync(new PutRequest { Key = Bytes($"k{writer}") }, cancellationToken: Cancellation);
            }
        }));

        // A watcher that starts midway sees everything after the revision in its create response.
        var late = new List<Task>();
        while (!writing.IsCompleted)
        {
            late.Add(WatchFromNow(server));
            await Task.WhenAny(writing, late[^1]);
        }

        await writing;
        Assert.Equal(
            Enumerable.Range(2, Writers * Puts).Select(revision => (long)revision),
            await Revisions(live, Writers * Puts).WaitAsync(Generous, Cancellation));
        await Task.WhenAll(late).WaitAsync(Generous, Cancellation);
    }

    private static async Task WatchFromNow(InProcessServer server)
    {
        using var watch = new Watch.WatchClient(server.Channel).Watch(cancellationToken: Cancellation);
        var created = await Create(watch, new WatchCreateRequest { Key = Bytes("k"), RangeEnd = Bytes("l") });
        if (created < 3000)
        {
            Assert.Equal(Enumerable.Range(1, 100).Select(i => created + i), await Revisions(watch, 100));
        }
    }

    private static long Watchers(Counters counters) =>
        counters["granary.watch.watchers.synced"] + counters["granary.watch.watchers.unsynced"] + counters["granary.watch.watchers.stalled"];

    /// <summary>Creates a watcher, waits for the response, and returns its revision.</summary>
    private static async Task<long> Create(AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream, WatchCreateRequest request)
    {
        await stream.RequestStream.WriteAsync(new WatchRequest { CreateRequest = request }, Cancellation);
        while (await stream.ResponseStream.MoveNext(Cancellation))
        {
            if (stream.ResponseStream.Current.Created)
            {
                return stream.ResponseStream.Current.Header.Revision;
            }
        }

        throw new InvalidOperationException("The stream ended.");
    }

    /// <summary>Reads the given number of events, and returns their revisions.</summary>
    private static async Task<List<long>> Revisions(AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream, int count)
    {
        var revisions = new List<long>();
        while (revisions.Count < count && await stream.ResponseStream.MoveNext(Cancellation))
        {
            revisions.AddRange(stream.ResponseStream.Current.Events.Select(change => change.Kv.ModRevision));
        }

        return revisions;
    }
}
