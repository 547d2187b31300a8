using System.Net.Security;
using Granary.Benchmarks.Load.Direct;
using Granary.Protos;
using Grpc.Core;
using Grpc.Core.Interceptors;
using Grpc.Net.Client;

namespace Granary.Benchmarks.Load;

/// <summary>One HTTP/2 connection to a server, shared by any number of clients.</summary>
internal sealed class Connection : IDisposable
{
    private readonly GrpcChannel _channel;
    private readonly Uri _endpoint;
    private readonly Credentials? _credentials;
    private readonly CallInvoker _invoker;

    /// <param name="endpoint">The server.</param>
    /// <param name="credentials">The client's token and trusted CA.</param>
    public Connection(Uri endpoint, Credentials? credentials = null)
    {
        (_endpoint, _credentials) = (endpoint, credentials);
        _channel = GrpcChannel.ForAddress(endpoint, new GrpcChannelOptions
        {
            DisposeHttpClient = true,
            MaxReceiveMessageSize = null,
            MaxSendMessageSize = null,
            HttpHandler = new SocketsHttpHandler
            {
                UseProxy = false,
                UseCookies = false,
                EnableMultipleHttp2Connections = false,
                ActivityHeadersPropagator = null,
                InitialHttp2StreamWindowSize = 1 << 20,
                PooledConnectionIdleTimeout = Timeout.InfiniteTimeSpan,
                SslOptions = credentials?.Tls() ?? new SslClientAuthenticationOptions(),
            },
        });
        _invoker = credentials?.Token is { } token ? _channel.Intercept(headers => With(headers, token)) : _channel.CreateCallInvoker();
        Kv = new KV.KVClient(_invoker);
        Watch = new Watch.WatchClient(_invoker);
        Maintenance = new Maintenance.MaintenanceClient(_invoker);
        Lease = new Lease.LeaseClient(_invoker);
        Auth = new Auth.AuthClient(_invoker);
    }

    public KV.KVClient Kv { get; }

    public Watch.WatchClient Watch { get; }

    public Maintenance.MaintenanceClient Maintenance { get; }

    public Lease.LeaseClient Lease { get; }

    public Auth.AuthClient Auth { get; }

    /// <summary>Opens another connection to the same server that uses little CPU and supports only unary calls.</summary>
    public DirectCalls Direct() => new(_endpoint, _credentials, _invoker);

    /// <inheritdoc cref="RevisionWatch"/>
    public AsyncDuplexStreamingCall<WatchRequest, WatchResponse> WatchRevisions(CancellationToken cancellationToken) =>
        _invoker.AsyncDuplexStreamingCall(RevisionWatch.Method, host: null, new CallOptions(cancellationToken: cancellationToken));

    public void Dispose() => _channel.Dispose();

    /// <summary>Several connections to the same server.</summary>
    public static Connection[] Open(Uri endpoint, int count, Credentials? credentials = null) => Open([endpoint], count, credentials);

    /// <summary>Several connections, divided between servers.</summary>
    public static Connection[] Open(IReadOnlyList<Uri> endpoints, int count, Credentials? credentials)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(count);
        return [.. Enumerable.Range(0, count).Select(i => new Connection(endpoints[i % endpoints.Count], credentials))];
    }

    private static Metadata With(Metadata headers, string token)
    {
        headers.Add("token", token);
        return headers;
    }
}
