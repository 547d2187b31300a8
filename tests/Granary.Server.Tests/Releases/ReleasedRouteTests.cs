using System.Globalization;
using System.Net.WebSockets;
using System.Text;
using Google.Protobuf;
using Granary.Api.Pipeline;
using Granary.Protos;
using Grpc.Core;

namespace Granary.Server.Tests.Releases;

/// <summary>Every released gRPC method, JSON gateway path and HTTP route is still served.</summary>
[Collection(EmbeddedServerFixture.Collection)]
public sealed class ReleasedRouteTests(EmbeddedServerFixture fixture) : IAsyncLifetime
{
    private static readonly Marshaller<byte[]> Bytes = Marshallers.Create(static bytes => bytes, static bytes => bytes);

    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false, AllowAutoRedirect = false, MaxResponseDrainSize = 0 })
    {
        BaseAddress = new Uri(fixture.Server.Address),
    };

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    // Observe responds only when its election has a leader.
    public async ValueTask InitializeAsync() =>
        await new KV.KVClient(fixture.Server.Channel)
            .PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("election/leader") }, cancellationToken: Cancellation);

    public ValueTask DisposeAsync()
    {
        _http.Dispose();
        return ValueTask.CompletedTask;
    }

    [Fact(Timeout = 120_000)]
    public Task Every_gRPC_method_is_implemented() => Assert.AllAsync(ReleasedList.Rows("rpcs.txt"), async row =>
    {
        var status = await CallGrpc(row[0], row[2], TestContext.Current.CancellationToken);
        Assert.True(status.StatusCode is not (StatusCode.Unimplemented or StatusCode.Unavailable or StatusCode.Internal or StatusCode.Cancelled), status.ToString());
    });

    [Fact(Timeout = 120_000)]
    public Task Every_gateway_path_is_served_by_POST() => AssertGatewayPaths(Post, TestContext.Current.CancellationToken);

    [Fact(Timeout = 120_000)]
    public Task Every_gateway_path_is_served_by_WebSocket() => AssertGatewayPaths(CallWebSocket, TestContext.Current.CancellationToken);

    [Fact]
    [Needs(Need.ConsoleBundle)]
    public Task Every_HTTP_route_responds_with_its_released_status() => Assert.AllAsync(ReleasedList.Rows("http-routes.txt"), async row =>
    {
        using var request = new HttpRequestMessage(new HttpMethod(row[0]), row[2]) { Content = row.Length > 3 ? new StringContent(row[3]) : null };
        using var response = await _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, Cancellation);
        Assert.Equal(int.Parse(row[1], CultureInfo.InvariantCulture), (int)response.StatusCode);
    });

    // A served path can respond with NotFound too, for example for a missing lease. So each response is compared with that of an unknown path.
    private static async Task AssertGatewayPaths(Func<string, string, CancellationToken, Task<string?>> call, CancellationToken cancellationToken)
    {
        var unknown = await call("/v3/unknown", "{}", cancellationToken);
        var calls =
            from row in ReleasedList.Rows("rpcs.txt")
            where row[1] != "-"
            from path in row[1].Split(',')
            from prefix in (string[])["/v3/", "/v3beta/"]
            select (Path: prefix + path["/v3/".Length..], Request: row[2]);
        await Assert.AllAsync(calls, async sample =>
        {
            var response = await call(sample.Path, sample.Request, cancellationToken);
            Assert.StartsWith("{", response, StringComparison.Ordinal);
            Assert.NotEqual(unknown, response);
            Assert.DoesNotContain($"\"code\":{(int)StatusCode.Unimplemented},", response, StringComparison.Ordinal);
        });
    }

    /// <summary>Sends one request and waits for the first response. On the wire, every kind of method can be called as a duplex stream.</summary>
    private async Task<Status> CallGrpc(string path, string json, CancellationToken cancellationToken)
    {
        var descriptor = Assert.Single(EtcdServices.All.SelectMany(static service => service.Methods), method => $"/{method.Service.FullName}/{method.Name}" == path);
        var method = new Method<byte[], byte[]>(MethodType.DuplexStreaming, descriptor.Service.FullName, descriptor.Name, Bytes, Bytes);
        using var call = fixture.Server.Channel.CreateCallInvoker().AsyncDuplexStreamingCall(method, host: null, new CallOptions(cancellationToken: cancellationToken));
        try
        {
            await call.RequestStream.WriteAsync(JsonParser.Default.Parse(json, descriptor.InputType).ToByteArray(), cancellationToken);
            await call.RequestStream.CompleteAsync();
            await call.ResponseStream.MoveNext(cancellationToken);
            return Status.DefaultSuccess;
        }
        catch (RpcException exception)
        {
            return exception.Status;
        }
    }

    /// <summary>Returns the first line of the response, since a stream may never end.</summary>
    private async Task<string?> Post(string path, string json, CancellationToken cancellationToken)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, path) { Content = new StringContent(json) };
        using var response = await _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancellationToken);
        using var body = new StreamReader(await response.Content.ReadAsStreamAsync(cancellationToken));
        return await body.ReadLineAsync(cancellationToken);
    }

    /// <summary>Returns the start of the first message.</summary>
    private async Task<string?> CallWebSocket(string path, string json, CancellationToken cancellationToken)
    {
        using var socket = new ClientWebSocket();
        await socket.ConnectAsync(new Uri($"ws://{fixture.Server.Endpoint}{path}"), _http, cancellationToken);
        await socket.SendAsync(Encoding.UTF8.GetBytes(json), WebSocketMessageType.Text, endOfMessage: true, cancellationToken);
        await using var message = WebSocketStream.CreateReadableMessageStream(socket);
        var start = new byte[1024];
        return Encoding.UTF8.GetString(start, 0, await message.ReadAtLeastAsync(start, start.Length, throwOnEndOfStream: false, cancellationToken));
    }
}
