using System.Diagnostics;
using Google.Protobuf;
using Granary.Protos;
using Granary.Settings;
using Granary.TestSupport;
using Grpc.Core;

namespace Granary.Server.Tests.Pipeline;

/// <summary>A call's deadline and cancellation reach the grain and the scan, and an abandoned call leaves nothing running.</summary>
public sealed class ContextTests
{
    private static readonly RangeRequest Everything = new() { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0) };

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_range_over_a_million_keys_ends_at_its_deadline_and_its_scan_stops_and_frees_its_snapshot()
    {
        await using var server = await InProcessServer.Start(Cancellation, options => options with { Engine = Engine.Embedded });
        await Fill(server, 1_000_000);
        using var counters = new Counters(server);
        var shortest = TimeSpan.MaxValue;
        for (var i = 0; i < 200 && shortest > TimeSpan.FromMilliseconds(100); i++)
        {
            var start = Stopwatch.GetTimestamp();
            var error = await Assert.ThrowsAsync<RpcException>(async () =>
                await server.Kv.RangeAsync(Everything, deadline: DateTime.UtcNow.AddMilliseconds(10), cancellationToken: Cancellation));
            shortest = Stopwatch.GetElapsedTime(start) is var took && took < shortest ? took : shortest;
            Assert.Equal(StatusCode.DeadlineExceeded, error.StatusCode);
        }

        Assert.True(shortest < TimeSpan.FromMilliseconds(100), $"none of the calls ended before {shortest.TotalMilliseconds} ms");
        await NothingIsLeft(server, counters);

        // The client enforces the deadline by itself, so the evidence that the server did too is an abandoned scan. On a busy machine a
        // deadline may pass before the scan starts, so the call is repeated.
        for (var i = 0; i < 200 && counters["granary.scans.abandoned"] == 0; i++)
        {
            await Assert.ThrowsAsync<RpcException>(async () =>
                await server.Kv.RangeAsync(Everything, deadline: DateTime.UtcNow.AddMilliseconds(10 + i), cancellationToken: Cancellation));
            await NothingIsLeft(server, counters);
        }

        Assert.True(counters["granary.scans.abandoned"] > 0, counters.ToString());

        using var cancel = new CancellationTokenSource();
        var call = server.Kv.RangeAsync(Everything, cancellationToken: cancel.Token);
        await Eventually.Holds("the scan runs", () => Task.FromResult(counters["granary.scans.active"] == 1), Generous, Cancellation);
        await cancel.CancelAsync();
        Assert.Equal(StatusCode.Cancelled, (await Assert.ThrowsAsync<RpcException>(async () => await call)).StatusCode);
        await NothingIsLeft(server, counters);
    }

    [Fact]
    public async Task A_put_that_is_cancelled_while_queued_is_never_written()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        using var counters = new Counters(server);
        var latch = server.Latches.Open(TimeSpan.FromMinutes(5));
        await server.Writer().Latch(latch, Cancellation);

        using var cancel = new CancellationTokenSource();
        var cancelled = server.Kv.PutAsync(new PutRequest { Key = Bytes("cancelled") }, cancellationToken: cancel.Token);
        await Eventually.Holds("the put waits", () => Task.FromResult(counters["granary.writes.queued"] == 1), Generous, Cancellation);
        var kept = server.Kv.PutAsync(new PutRequest { Key = Bytes("kept") }, cancellationToken: Cancellation);
        await Eventually.Holds(
            "the second one waits", () => Task.FromResult(counters["granary.writes.queued"] == 2), Generous, Cancellation);
        await cancel.CancelAsync();
        Assert.Equal(StatusCode.Cancelled, (await Assert.ThrowsAsync<RpcException>(async () => await cancelled)).StatusCode);
        await Eventually.Holds(
            "the call has left the grain", () => Task.FromResult(counters["granary.writes.cancelled"] == 1), Generous, Cancellation);
        await server.Writer().Release(latch);

        Assert.Equal(2, (await kept).Header.Revision);
        var pairs = (await server.Kv.RangeAsync(Everything, cancellationToken: Cancellation)).Kvs;
        Assert.Equal("kept", Assert.Single(pairs).Key.ToStringUtf8());
        Assert.Equal(1, counters["granary.writes.dropped"]);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Ten_thousand_canceled_calls_leak_nothing()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        for (var i = 0; i < 2000; i++)
        {
            await server.Kv.PutAsync(new PutRequest { Key = Bytes("k" + i), Value = Bytes("v") }, cancellationToken: Cancellation);
        }

        var seed = Seeds.Next();
        using var counters = new Counters(server);
        await Parallel.ForEachAsync(
            Enumerable.Range(0, 10_000),
            new ParallelOptions { MaxDegreeOfParallelism = 64, CancellationToken = Cancellation },
            async (i, _) =>
            {
                using var cancel = new CancellationTokenSource();
                var random = new Random(seed + i);
                var call = Call(server, i, random, cancel.Token);
                for (var spin = random.Next(2000); spin > 0; spin--)
                {
                    Thread.SpinWait(10);
                }

                await cancel.CancelAsync();
                try
                {
                    await call;
                }
                catch (RpcException)
                {
                    // The call was canceled, or the client's race with its own cancellation produced another error.
                }
            });

        await NothingIsLeft(server, counters);
        await server.Kv.PutAsync(new PutRequest { Key = Bytes("after") }, cancellationToken: Cancellation);
    }

    private static Task Call(InProcessServer server, int i, Random random, CancellationToken cancellationToken) => (i % 4) switch
    {
        0 => server.Kv.PutAsync(new PutRequest { Key = Bytes("k" + random.Next(100)) }, cancellationToken: cancellationToken).ResponseAsync,
        1 => server.Kv.RangeAsync(Everything, cancellationToken: cancellationToken).ResponseAsync,
        2 => server.Kv.DeleteRangeAsync(new DeleteRangeRequest { Key = Bytes("none") }, cancellationToken: cancellationToken).ResponseAsync,
        _ => server.Kv.TxnAsync(new TxnRequest { Success = { new RequestOp { RequestRange = Everything } } }, cancellationToken: cancellationToken).ResponseAsync,
    };

    private static Task NothingIsLeft(InProcessServer server, Counters counters) => Eventually.Holds(
        "no queue entry, grain call, scan or snapshot is left",
        () => Task.FromResult(counters["granary.writes.queued"] == 0
            && counters["granary.grain.calls.active"] == 0
            && counters["granary.scans.active"] == 0
            && server.Replica.OpenViewCount == 1
            && server.Latches.Count == 0),
        Generous,
        Cancellation);

    private static async Task Fill(InProcessServer server, int keys)
    {
        var value = ByteString.CopyFrom(new byte[64]);
        await Parallel.ForEachAsync(
            Enumerable.Range(0, keys).Chunk(128),
            new ParallelOptions { MaxDegreeOfParallelism = 16, CancellationToken = Cancellation },
            async (chunk, token) =>
            {
                var txn = new TxnRequest();
                txn.Success.AddRange(
                    chunk.Select(i => new RequestOp { RequestPut = new PutRequest { Key = Bytes($"key-{i:D9}"), Value = value } }));
                await server.Kv.TxnAsync(txn, cancellationToken: token);
            });
    }
}
