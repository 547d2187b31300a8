using System.Collections.Concurrent;
using System.Diagnostics;
using Google.Protobuf;
using Granary.Protos;
using Granary.TestSupport;
using Grpc.Core;

namespace Granary.Server.Tests.Capacity;

/// <summary>
/// Many concurrent large responses share a bounded amount of memory and delay no small response. The memory then returns to the system.
/// </summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class LargeResponseTests
{
    private const int Values = 50;
    private const int ValueBytes = 1_000_000;
    private const int Callers = 60;
    private const long Budget = 256 << 20;

    // A response that has started is finished, and completed ones remain as garbage for a while, longer when the collector gets little CPU.
    // Together that is far less than all responses would take.
    private const long Begun = 1280L << 20;

    // The responses are counted but not parsed, since this process is not the one being measured.
    private static readonly Marshaller<Size> Counted = new(
        static (_, _) => throw new NotSupportedException(), static context => new Size(context.PayloadAsReadOnlySequence().Length));

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private static RangeRequest Everything => new() { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0) };

    [Fact]
    [Needs(Need.Linux)]
    public async Task Large_ranges_use_bounded_memory_release_it_and_do_not_delay_small_ones()
    {
        var request = Everything;
        await MustBeBounded(Method("etcdserverpb.KV", "Range", request), request);
    }

    [Fact]
    [Needs(Need.Linux)]
    public async Task Large_txns_use_bounded_memory_release_it_and_do_not_delay_small_ones()
    {
        var request = new TxnRequest { Success = { new RequestOp { RequestRange = Everything } } };
        await MustBeBounded(Method("etcdserverpb.KV", "Txn", request), request);
    }

    [Fact]
    [Needs(Need.Linux)]
    public async Task Large_writing_txns_use_bounded_memory_release_it_and_do_not_delay_small_ones()
    {
        var request = new TxnRequest
        {
            Success =
            {
                new RequestOp { RequestPut = new PutRequest { Key = ByteString.CopyFromUtf8("written") } },
                new RequestOp { RequestRange = Everything },
            },
        };
        await MustBeBounded(Method("etcdserverpb.KV", "Txn", request), request);
    }

    [Fact]
    [Needs(Need.Linux)]
    public Task Large_JSON_responses_use_bounded_memory_release_it_and_do_not_delay_small_ones() => MustBeBounded(async server =>
    {
        using var http = new HttpClient { Timeout = Extended };
        using var body = new StringContent("""{"key":"AA==","range_end":"AA=="}""");
        using var request = new HttpRequestMessage(HttpMethod.Post, server.Address + "/v3/kv/range") { Content = body };
        using var answer = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, Cancellation);
        await using var read = await answer.EnsureSuccessStatusCode().Content.ReadAsStreamAsync(Cancellation);
        var bytes = 0L;
        var buffer = new byte[1 << 16];
        for (int more; (more = await read.ReadAsync(buffer, Cancellation)) > 0;)
        {
            bytes += more;
        }

        return bytes;
    });

    [Fact]
    public async Task A_large_range_returns_the_same_key_values_as_single_reads()
    {
        await using var server = await TestSupport.Server.Start(Product.Granary, Cancellation);
        await Fill(server);
        var kv = new KV.KVClient(server.Channel);
        var all = await kv.RangeAsync(Everything, cancellationToken: Cancellation);
        Assert.Equal((Values, false), (all.Count, all.More));
        Assert.Equal(Values, all.Kvs.Count);
        foreach (var pair in all.Kvs)
        {
            Assert.Equal((await kv.RangeAsync(new RangeRequest { Key = pair.Key }, cancellationToken: Cancellation)).Kvs, [pair]);
        }

        var limited = Everything;
        limited.Limit = Values - 1;
        var most = await kv.RangeAsync(limited, cancellationToken: Cancellation);
        Assert.Equal((Values, true), (most.Count, most.More));
        Assert.Equal(all.Kvs.SkipLast(1), most.Kvs);
    }

    [Fact]
    public async Task A_write_that_times_out_waiting_for_response_memory_writes_nothing()
    {
        await using var server = await TestSupport.Server.Start(
            Product.Granary, Cancellation, "--engine=memory", "--answer-memory-bytes=1048576");
        await Fill(server);
        var kv = new KV.KVClient(server.Channel);
        var written = new PutRequest { Key = ByteString.CopyFromUtf8("written") };
        var txn = new TxnRequest { Success = { new RequestOp { RequestPut = written }, new RequestOp { RequestRange = Everything } } };
        var delete = new DeleteRangeRequest { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0), PrevKv = true };
        using (await TakeTheBudget(server))
        {
            var soon = DateTime.UtcNow.AddMilliseconds(300);
            var writes = new[]
            {
                kv.TxnAsync(txn, deadline: soon, cancellationToken: Cancellation).ResponseAsync,
                (Task)kv.DeleteRangeAsync(delete, deadline: soon, cancellationToken: Cancellation).ResponseAsync,
            };
            foreach (var write in writes)
            {
                Assert.Equal(StatusCode.DeadlineExceeded, (await Assert.ThrowsAsync<RpcException>(() => write)).StatusCode);
            }

            await Eventually.Holds(
                "no call waits", async () => await Metric(server, "granary_answers_waiting") == 0, Extended, Cancellation);
            Assert.Equal(0, (await kv.RangeAsync(new RangeRequest { Key = written.Key }, cancellationToken: Cancellation)).Count);
            Assert.Equal(
                Values,
                (await kv.RangeAsync(
                    new RangeRequest { Key = Key(0), RangeEnd = ByteString.CopyFromUtf8("l"), CountOnly = true },
                    cancellationToken: Cancellation)).Count);
        }

        var answer = await kv.TxnAsync(txn, cancellationToken: Cancellation);
        Assert.Equal(Values + 1, answer.Responses[1].ResponseRange.Count);
        var deleted = await kv.DeleteRangeAsync(delete, cancellationToken: Cancellation);
        Assert.Equal((Values + 1, answer.Header.Revision + 1), (deleted.PrevKvs.Count, deleted.Header.Revision));
        await Eventually.Holds(
            "all is given back", async () => await Metric(server, "granary_answers_memory_bytes") == 0, Extended, Cancellation);
    }

    [Fact]
    public async Task A_response_that_times_out_waiting_for_memory_reserves_none()
    {
        await using var server = await TestSupport.Server.Start(
            Product.Granary, Cancellation, "--engine=memory", "--answer-memory-bytes=1048576");
        await Fill(server);
        var kv = new KV.KVClient(server.Channel);

        using (await TakeTheBudget(server))
        {
            var late = await Assert.ThrowsAsync<RpcException>(
                async () =>
                    await kv.RangeAsync(Everything, deadline: DateTime.UtcNow.AddMilliseconds(300), cancellationToken: Cancellation));
            Assert.Equal(StatusCode.DeadlineExceeded, late.StatusCode);
            await Eventually.Holds(
                "no call waits", async () => await Metric(server, "granary_answers_waiting") == 0, Extended, Cancellation);
            Assert.Equal(1, (await kv.RangeAsync(new RangeRequest { Key = Key(0) }, cancellationToken: Cancellation)).Count);
        }

        // The slow client has disconnected.
        Assert.Equal(Values, (await kv.RangeAsync(Everything, cancellationToken: Cancellation)).Count);
        await Eventually.Holds(
            "all is given back", async () => await Metric(server, "granary_answers_memory_bytes") == 0, Extended, Cancellation);
    }

    [Fact]
    public async Task A_client_that_does_not_read_is_disconnected_when_others_wait()
    {
        await using var server = await TestSupport.Server.Start(
            Product.Granary, Cancellation, "--engine=memory", "--answer-memory-bytes=1048576");
        await Fill(server);
        using var stalled = await TakeTheBudget(server);

        var response = await new KV.KVClient(server.Channel).RangeAsync(
            Everything, deadline: DateTime.UtcNow + Extended, cancellationToken: Cancellation);

        Assert.Equal(Values, response.Count);
        var failure = await Assert.ThrowsAnyAsync<Exception>(() => stalled.Content.CopyToAsync(Stream.Null, Cancellation));
        Assert.Contains("REFUSED_STREAM", failure.ToString());
        Assert.Contains("Ended /etcdserverpb.KV/Range of ipv4:127.0.0.1", server.Log);
        var metrics = await PlainHttp.Get(server.Address + "/metrics", Cancellation);
        Assert.Matches("""grpc_server_handled_total\{(?=.*"Unavailable")(?=.*"Range").*\} 1\b""", metrics);
    }

    /// <summary>Requests all keys, and does not read the response until the result is disposed. That uses the whole budget.</summary>
    private static async Task<Unread> TakeTheBudget(TestSupport.Server server)
    {
        var slow = Channels.RawHttp2(server.Address);
        using var request = new HttpRequestMessage(HttpMethod.Post, server.Address + "/etcdserverpb.KV/Range")
        {
            Version = new Version(2, 0),
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = new ByteArrayContent([0, 0, 0, 0, (byte)Everything.CalculateSize(), .. Everything.ToByteArray()]),
            Headers = { { "te", "trailers" } },
        };
        request.Content.Headers.ContentType = new("application/grpc");
        var answer = await slow.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, Cancellation);
        await Eventually.Holds(
            "the budget is taken", async () => await Metric(server, "granary_answers_memory_bytes") > 0, Extended, Cancellation);
        return new Unread(slow, answer);
    }

    private static Task MustBeBounded<T>(Method<T, Size> method, T request)
        where T : class => MustBeBounded(async server =>
        {
            using var channel = Channels.To(server.Address);
            return (await channel.CreateCallInvoker().AsyncUnaryCall(
                method, null, new CallOptions(cancellationToken: Cancellation), request)).Bytes;
        });

    private static async Task MustBeBounded(Func<TestSupport.Server, Task<long>> call)
    {
        await using var server = await ServerMemory.Start(Cancellation, $"--answer-memory-bytes={Budget}");
        await Fill(server);
        var idle = ServerMemory.Resident(server);
        ServerMemory.ForgetPeak(server);
        var start = Stopwatch.GetTimestamp();
        var large = Task.WhenAll(Enumerable.Range(0, Callers).Select(_ => call(server)));
        var kv = new KV.KVClient(server.Channel);
        var small = new ConcurrentBag<TimeSpan>();
        while (!large.IsCompleted)
        {
            var begun = Stopwatch.GetTimestamp();
            Assert.Equal(
                1, (await kv.RangeAsync(new RangeRequest { Key = Key(0), KeysOnly = true }, cancellationToken: Cancellation)).Count);
            small.Add(Stopwatch.GetElapsedTime(begun));
        }

        Assert.All(await large, bytes => Assert.True(bytes > Values * ValueBytes));
        var took = Stopwatch.GetElapsedTime(start);
        var peak = ServerMemory.Peak(server);
        TestContext.Current.TestOutputHelper!.WriteLine(
            $"{Callers} answers in {took}, peak {(peak - idle) >> 20} MiB above {idle >> 20}; small answers: {small.Count}, the slowest {small.Max()}");
        Assert.True(peak < idle + Budget + Begun, $"peak {peak >> 20} MiB, idle {idle >> 20} MiB");
        Assert.True(small.Order().ElementAt(small.Count / 2) < took / 2, $"half of the small answers took more than half of {took}");
        await Eventually.Holds(
            "the memory is given back",
            () => Task.FromResult(ServerMemory.Resident(server) < idle + (128 << 20)),
            TimeSpan.FromSeconds(60),
            Cancellation);
    }

    private static async Task Fill(TestSupport.Server server)
    {
        var value = new byte[ValueBytes];
        for (var i = 0; i < Values; i++)
        {
            Random.Shared.NextBytes(value);
            await new KV.KVClient(server.Channel)
                .PutAsync(new PutRequest { Key = Key(i), Value = ByteString.CopyFrom(value) }, cancellationToken: Cancellation);
        }
    }

    private static async Task<long> Metric(TestSupport.Server server, string name) => long.Parse(
        (await PlainHttp.Get(server.Address + "/metrics", Cancellation)).Split('\n')
            .Single(line => line.StartsWith(name, StringComparison.Ordinal)).Split(' ')[^1],
        System.Globalization.CultureInfo.InvariantCulture);

    private static Method<T, Size> Method<T>(string service, string name, T _)
        where T : IMessage<T> => new(
            MethodType.Unary, service, name, new Marshaller<T>(static message => message.ToByteArray(), static _ => throw new NotSupportedException()), Counted);

    private static ByteString Key(int number) => ByteString.CopyFromUtf8($"key-{number}");

    private sealed record Size(long Bytes);

    /// <summary>A response that stays unread for as long as it is referenced.</summary>
    private sealed class Unread(HttpClient client, HttpResponseMessage answer) : IDisposable
    {
        public HttpContent Content => answer.Content;

        public void Dispose()
        {
            answer.Dispose();
            client.Dispose();
        }
    }
}
