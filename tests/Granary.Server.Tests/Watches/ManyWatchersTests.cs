using System.Net.WebSockets;
using System.Text;
using System.Text.Json;
using Google.Protobuf;
using Granary.Grains.Watches;
using Granary.Protos;
using Granary.TestSupport;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.Server.Tests.Watches;

/// <summary>The memory of large events does not grow with the number of watchers, and stalled watchers cannot keep it.</summary>
public sealed class ManyWatchersTests : IDisposable
{
    private const int Watchers = 200;
    private const int ValueBytes = 1_000_000;
    private const string CreateRequest = """{"create_request":{"key":"Ymln"}}""";

    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });
    private readonly List<IDisposable> _streams = [];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _streams.ForEach(static stream => stream.Dispose());
        _http.Dispose();
    }

    [Theory]
    [Trait(Tier.Name, Tier.Full)]
    [InlineData("gRPC")]
    [InlineData("JSON")]
    [InlineData("WebSocket")]
    [InlineData("event stream")]
    public async Task Watchers_that_read_late_get_values_that_together_exceed_the_heap(string transport)
    {
        await using var server = TestSupport.Server.NotStarted(Product.Granary, "--engine=memory");
        server.Variables["DOTNET_GCHeapHardLimit"] = $"{192 << 20:x}";
        await server.StartAgain(Cancellation);
        var watchers = new List<Func<Task<string[]>>>();
        for (var i = 0; i < Watchers; i++)
        {
            watchers.Add(await (transport switch
            {
                "gRPC" => OverGrpc(new Watch.WatchClient(server.Channel), "big"),
                "JSON" => OverJson(server.Address),
                "WebSocket" => OverWebSocket(server.Endpoint),
                _ => OverEventStream(server.Address),
            }));
        }

        // More than the kernel buffers for a connection, so that the server holds the rest.
        var values = "abcde".Select(static letter => new string(letter, ValueBytes)).ToList();
        foreach (var value in values)
        {
            var put = new PutRequest { Key = Bytes("big"), Value = Bytes(value) };
            await new KV.KVClient(server.Channel).PutAsync(put, deadline: DateTime.UtcNow + Extended, cancellationToken: Cancellation);
        }

        foreach (var next in watchers)
        {
            var received = new List<string>();
            while (received.Count < values.Count)
            {
                received.AddRange(await next().WaitAsync(Extended, Cancellation));
            }

            Assert.True(received.SequenceEqual(values));
        }

        Assert.DoesNotContain("OutOfMemory", server.Log, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_stalled_stream_is_ended_when_a_healthy_one_needs_its_memory()
    {
        await using var server = await InProcessServer.Start(
            Cancellation, static options => options with { ResponseMemoryBytes = ValueBytes });
        var budget = server.Services.GetRequiredService<WatchBudget>();
        var stalled = await OverGrpc(new Watch.WatchClient(server.Channel), "stalled");
        var healthy = await OverGrpc(new Watch.WatchClient(server.Channel), "healthy");
        var value = ByteString.CopyFrom(new byte[ValueBytes]);
        await server.Kv.PutAsync(new PutRequest { Key = Bytes("stalled"), Value = value }, cancellationToken: Cancellation);
        await server.Kv.PutAsync(new PutRequest { Key = Bytes("healthy"), Value = value }, cancellationToken: Cancellation);

        Assert.Equal(ValueBytes, Assert.Single(await healthy().WaitAsync(Generous, Cancellation)).Length);
        await Eventually.Holds("the budget is free", () => Task.FromResult(budget.Bytes == 0), Generous, Cancellation);

        // A client that reads within the grace period gets the event and the reason, and a later one a reset. Clients retry after both.
        var failure = await Assert.ThrowsAsync<RpcException>(async () =>
        {
            await stalled().WaitAsync(Generous, Cancellation);
            await stalled().WaitAsync(Generous, Cancellation);
        });
        Assert.Contains(failure.StatusCode, (StatusCode[])[StatusCode.Unavailable, StatusCode.Internal]);
    }

    // Only the Go client distinguishes the kinds of resets, and it treats one of them as final.
    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Etcd)]
    public async Task A_paused_etcdctl_resumes_its_watch_after_its_stream_was_ended()
    {
        const int Puts = 20;
        await using var server = await TestSupport.Server.Start(
            Product.Granary, Cancellation, "--engine=memory", "--answer-memory-bytes=100000");
        var healthy = await OverGrpc(new Watch.WatchClient(server.Channel), "key");
        using var paused = Tool.StartEtcdctl(server, "watch", "key");
        try
        {
            await AwaitWatchers(2);
            Signals.Send(paused, Signals.StandStill);

            // One event at a time, because a catch-up would join them into a large response, which is written in another way.
            for (var i = 0; i < Puts; i++)
            {
                var put = new PutRequest { Key = Bytes("key"), Value = Bytes($"{i}".PadRight(60_000)) };
                await new KV.KVClient(server.Channel).PutAsync(put, cancellationToken: Cancellation);
                await healthy().WaitAsync(Generous, Cancellation);
            }

            await AwaitWatchers(1);
            Signals.Send(paused, Signals.Continue);

            for (var i = 0; i < Puts; i++)
            {
                foreach (var expected in (string[])["PUT", "key", $"{i}"])
                {
                    Assert.Equal(
                        expected,
                        (await paused.StandardOutput.ReadLineAsync(Cancellation).AsTask().WaitAsync(Generous, Cancellation))?.TrimEnd());
                }
            }
        }
        finally
        {
            paused.Kill();
        }

        Task AwaitWatchers(int count) => Eventually.Holds(
            $"there are {count} watchers",
            async () => await RaftGroup.Metric(server, "etcd_debugging_mvcc_watcher_total", Cancellation) == count,
            Generous,
            Cancellation);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_slow_stream_keeps_its_memory_for_as_long_as_its_client_reads()
    {
        await using var server = await InProcessServer.Start(
            Cancellation, static options => options with { ResponseMemoryBytes = ValueBytes });
        var budget = server.Services.GetRequiredService<WatchBudget>();
        using var http2 = Channels.RawHttp2(server.Address);
        var create = new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Bytes("slow") } };
        using var request = new HttpRequestMessage(HttpMethod.Post, "/etcdserverpb.Watch/Watch")
        {
            Version = http2.DefaultRequestVersion,
            VersionPolicy = http2.DefaultVersionPolicy,
            Content = new ByteArrayContent([0, 0, 0, 0, (byte)create.CalculateSize(), .. create.ToByteArray()]),
        };
        request.Content.Headers.ContentType = new("application/grpc");
        using var response = await http2.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, Cancellation);
        var slow = await response.Content.ReadAsStreamAsync(Cancellation);
        var waiting = await OverGrpc(new Watch.WatchClient(server.Channel), "waiting");
        var value = ByteString.CopyFrom(new byte[ValueBytes]);
        await server.Kv.PutAsync(new PutRequest { Key = Bytes("slow"), Value = value }, cancellationToken: Cancellation);
        await server.Kv.PutAsync(new PutRequest { Key = Bytes("waiting"), Value = value }, cancellationToken: Cancellation);
        await Eventually.Holds("a stream waits", () => Task.FromResult(budget.HasWaiters), Generous, Cancellation);

        // The one response takes several times as long as a stream may stall.
        var part = new byte[ValueBytes / 50];
        for (var read = 0; read < ValueBytes; read += part.Length)
        {
            await slow.ReadExactlyAsync(part, Cancellation);
            await Task.Delay(TimeSpan.FromMilliseconds(300), Cancellation);
        }

        Assert.Equal(ValueBytes, Assert.Single(await waiting().WaitAsync(Generous, Cancellation)).Length);

        // An evicted stream may finish its response, but gets no further one.
        await server.Kv.PutAsync(new PutRequest { Key = Bytes("slow"), Value = value }, cancellationToken: Cancellation);
        await slow.ReadExactlyAsync(part, Cancellation).AsTask().WaitAsync(Generous, Cancellation);
    }

    private static string[] ValuesIn(string json)
    {
        var events = JsonElement.Parse(json).GetProperty("result").GetProperty("events").EnumerateArray();
        return [.. events.Select(static put => Encoding.UTF8.GetString(put.GetProperty("kv").GetProperty("value").GetBytesFromBase64()))];
    }

    // Each of these creates a watcher, and returns the function that reads the values of its next response.
    private async Task<Func<Task<string[]>>> OverGrpc(Watch.WatchClient client, string key)
    {
        var call = Own(client.Watch(cancellationToken: Cancellation));
        await call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Bytes(key) } }, Cancellation);
        Assert.True(await call.ResponseStream.MoveNext(Cancellation));
        return async () =>
        {
            Assert.True(await call.ResponseStream.MoveNext(Cancellation));
            return [.. call.ResponseStream.Current.Events.Select(static put => put.Kv.Value.ToStringUtf8())];
        };
    }

    private async Task<Func<Task<string[]>>> OverJson(string address)
    {
        var lines = await Lines(new(HttpMethod.Post, $"{address}/v3/watch") { Content = new StringContent(CreateRequest) });
        await lines.ReadLineAsync(Cancellation);
        return async () => ValuesIn((await lines.ReadLineAsync(Cancellation))!);
    }

    private async Task<Func<Task<string[]>>> OverWebSocket(string endpoint)
    {
        var socket = Own(new ClientWebSocket { Options = { Proxy = null } });
        await socket.ConnectAsync(new Uri($"ws://{endpoint}/v3/watch"), Cancellation);
        await socket.SendAsync(Encoding.UTF8.GetBytes(CreateRequest), WebSocketMessageType.Text, endOfMessage: true, Cancellation);
        await Receive();
        return async () => ValuesIn(await Receive());

        async Task<string> Receive()
        {
            using var message = new StreamReader(WebSocketStream.CreateReadableMessageStream(socket));
            return await message.ReadToEndAsync(Cancellation);
        }
    }

    private async Task<Func<Task<string[]>>> OverEventStream(string address)
    {
        const string Data = "data: ";
        var lines = await Lines(new HttpRequestMessage(HttpMethod.Get, $"{address}/kv/big?watch"));
        return async () =>
        {
            while (await lines.ReadLineAsync(Cancellation) is { } line)
            {
                if (line.StartsWith(Data, StringComparison.Ordinal))
                {
                    return [JsonElement.Parse(line.AsSpan(Data.Length)).GetProperty("value").GetString()!];
                }
            }

            throw new EndOfStreamException();
        };
    }

    private async Task<StreamReader> Lines(HttpRequestMessage request)
    {
        var response = Own(await _http.SendAsync(Own(request), HttpCompletionOption.ResponseHeadersRead, Cancellation));
        return Own(
            new StreamReader(await response.EnsureSuccessStatusCode().Content.ReadAsStreamAsync(Cancellation), bufferSize: 32 << 10));
    }

    private T Own<T>(T stream)
        where T : IDisposable
    {
        _streams.Add(stream);
        return stream;
    }
}
