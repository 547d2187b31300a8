using System.Net.WebSockets;
using System.Text;
using System.Text.Json;
using Granary.Protos;
using Grpc.Net.Client;

namespace Granary.Server.Tests.Watches;

/// <summary>Creates watchers over each transport. A watcher is the function that reads the values of its next response.</summary>
internal sealed class ValueWatchers : IDisposable
{
    private const string CreateRequest = """{"create_request":{"key":"Ymln"}}""";

    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });
    private readonly List<IDisposable> _streams = [];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _streams.ForEach(static stream => stream.Dispose());
        _http.Dispose();
    }

    /// <summary>Watches the key "big".</summary>
    public Task<Func<Task<string[]>>> Over(string transport, GrpcChannel channel) => transport switch
    {
        "gRPC" or "fragments" => OverGrpc(channel, "big", fragment: transport == "fragments"),
        "JSON" => OverJson($"http://{channel.Target}"),
        "WebSocket" => OverWebSocket(channel.Target),
        _ => OverEventStream($"http://{channel.Target}"),
    };

    public async Task<Func<Task<string[]>>> OverGrpc(GrpcChannel channel, string key, bool fragment = false)
    {
        var call = Own(new Watch.WatchClient(channel).Watch(cancellationToken: Cancellation));
        var create = new WatchCreateRequest { Key = Bytes(key), Fragment = fragment };
        await call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = create }, Cancellation);
        Assert.True(await call.ResponseStream.MoveNext(Cancellation));
        return async () =>
        {
            Assert.True(await call.ResponseStream.MoveNext(Cancellation));
            return [.. call.ResponseStream.Current.Events.Select(static put => put.Kv.Value.ToStringUtf8())];
        };
    }

    private static string[] ValuesIn(string json)
    {
        var events = JsonElement.Parse(json).GetProperty("result").GetProperty("events").EnumerateArray();
        return [.. events.Select(static put => Encoding.UTF8.GetString(put.GetProperty("kv").GetProperty("value").GetBytesFromBase64()))];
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
