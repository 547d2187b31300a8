using Google.Protobuf;
using Grpc.Core;

namespace Granary.Nemesis.Tests.Load;

/// <summary>Sends the calls of generated gRPC clients to the JSON gateway, over HTTP/1.1. A stream takes only one request.</summary>
internal sealed class JsonInvoker(HttpClient http) : CallInvoker
{
    private const string ResultStart = "{\"result\":";

    private static readonly Dictionary<string, string> Routes = new()
    {
        ["Put"] = "kv/put",
        ["Range"] = "kv/range",
        ["DeleteRange"] = "kv/deleterange",
        ["Txn"] = "kv/txn",
        ["Compact"] = "kv/compaction",
        ["Watch"] = "watch",
        ["LeaseGrant"] = "lease/grant",
        ["LeaseRevoke"] = "lease/revoke",
        ["LeaseKeepAlive"] = "lease/keepalive",
        ["Lock"] = "lock/lock",
        ["Unlock"] = "lock/unlock",
    };

    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request)
    {
        var call = HttpCalls.Run(options, async token =>
        {
            using var response = await Post(method, request, options, token);
            return Parse<TResponse>(await response.Content.ReadAsStringAsync(token));
        });
        return new(call, Task.FromResult(Metadata.Empty), static () => Status.DefaultSuccess, static () => [], static () => { });
    }

    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options)
    {
        var lines = new Lines<TRequest, TResponse>(options, (request, token) => Post(method, request!, options, token));
        return new(lines, lines, Task.FromResult(Metadata.Empty), static () => Status.DefaultSuccess, static () => [], lines.Dispose);
    }

    public override TResponse BlockingUnaryCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request) => throw new NotSupportedException();

    public override AsyncClientStreamingCall<TRequest, TResponse> AsyncClientStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options) => throw new NotSupportedException();

    public override AsyncServerStreamingCall<TResponse> AsyncServerStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request) => throw new NotSupportedException();

    private static T Parse<T>(string json) => (T)JsonParser.Default.Parse(json, ((IMessage)Activator.CreateInstance<T>()!).Descriptor);

    private async Task<HttpResponseMessage> Post(IMethod method, object message, CallOptions options, CancellationToken cancellationToken)
    {
        var body = new StringContent(JsonFormatter.Default.Format((IMessage)message));
        using var request = HttpCalls.Request(HttpMethod.Post, $"/v3/{Routes[method.Name]}", body, options);
        var response = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancellationToken);
        if (response.IsSuccessStatusCode)
        {
            return response;
        }

        using (response)
        {
            throw HttpCalls.ErrorOf(await response.Content.ReadAsStringAsync(cancellationToken));
        }
    }

    private sealed class Lines<TRequest, TResponse>(CallOptions options, Func<TRequest, CancellationToken, Task<HttpResponseMessage>> post)
        : IClientStreamWriter<TRequest>, IAsyncStreamReader<TResponse>, IDisposable
    {
        private Task _opened = Task.CompletedTask;
        private HttpResponseMessage? _response;
        private StreamReader? _reader;

        public WriteOptions? WriteOptions { get; set; }

        public TResponse Current { get; private set; } = default!;

        public Task WriteAsync(TRequest message) => _opened = HttpCalls.Run(options, async token =>
        {
            _response = await post(message, token);
            return _reader = new StreamReader(await _response.Content.ReadAsStreamAsync(token), bufferSize: 64 << 10);
        });

        public Task CompleteAsync() => Task.CompletedTask;

        public async Task<bool> MoveNext(CancellationToken cancellationToken)
        {
            await _opened;
            if (await HttpCalls.Run(options, token => _reader!.ReadLineAsync(token).AsTask()) is not { } line)
            {
                return false;
            }

            Current = line.StartsWith(ResultStart, StringComparison.Ordinal)
                ? Parse<TResponse>(line[ResultStart.Length..^1])
                : throw HttpCalls.ErrorOf(line);
            return true;
        }

        public void Dispose()
        {
            _reader?.Dispose();
            _response?.Dispose();
        }
    }
}
