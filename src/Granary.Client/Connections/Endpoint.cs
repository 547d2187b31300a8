using System.Net.Security;
using Grpc.Core;
using Grpc.Net.Client;

namespace Granary.Client.Connections;

/// <summary>One server and the connections to it.</summary>
internal sealed class Endpoint : IDisposable
{
    private readonly GrpcChannel _channel;

    public Endpoint(string address, GranaryClientOptions options)
    {
        // With our own HttpClient, a call that finds no connection opens one itself, without gRPC's reconnect backoff.
        var client = new HttpClient(Handler(options)) { Timeout = Timeout.InfiniteTimeSpan };
        _channel = GrpcChannel.ForAddress(address, new GrpcChannelOptions { HttpClient = client, DisposeHttpClient = true, MaxReceiveMessageSize = null, MaxSendMessageSize = null });
        Streams = _channel.CreateCallInvoker();
        Unary = new UnaryCalls(Streams, options.ConnectTimeout);
        Maintenance = new Protos.Maintenance.MaintenanceClient(Streams);
    }

    public UnaryCalls Unary { get; }

    public CallInvoker Streams { get; }

    public Protos.Maintenance.MaintenanceClient Maintenance { get; }

    public void Dispose()
    {
        Unary.Dispose();
        _channel.Dispose();
    }

    // A write may block for as long as the keep-alive settings allow the server to be silent.
    private static TimeSpan WriteTimeout(GranaryClientOptions options)
    {
        var (delay, timeout) = (options.KeepAlivePingDelay.TotalMilliseconds, options.KeepAlivePingTimeout.TotalMilliseconds);
        var isUnlimited = delay < 0 || timeout < 0 || delay + timeout > int.MaxValue;
        return isUnlimited ? Timeout.InfiniteTimeSpan : TimeSpan.FromMilliseconds(delay + timeout);
    }

    private static SocketsHttpHandler Handler(GranaryClientOptions options)
    {
        var (connectTimeout, writeTimeout) = (options.ConnectTimeout, WriteTimeout(options));
        var handler = new SocketsHttpHandler
        {
            UseProxy = false,
            AllowAutoRedirect = false,
            UseCookies = false,
            EnableMultipleHttp2Connections = true,
            ConnectTimeout = connectTimeout,
            PlaintextStreamFilter = (context, _) => new(context.NegotiatedHttpVersion.Major == 2
                ? new Http2TransportStream(context.PlaintextStream, connectTimeout, writeTimeout)
                : context.PlaintextStream),
            KeepAlivePingDelay = options.KeepAlivePingDelay,
            KeepAlivePingTimeout = options.KeepAlivePingTimeout,

            // Servers treat pings on a connection without calls as abuse.
            KeepAlivePingPolicy = HttpKeepAlivePingPolicy.WithActiveRequests,
        };
        if (options.Tls is { } tls)
        {
            handler.SslOptions = tls;
            return handler;
        }

        if (options.ClientCertificate is { } certificate)
        {
            handler.SslOptions.LocalCertificateSelectionCallback = (_, _, _, _, _) => certificate;
        }

        if (options.TrustedAuthorities.Count > 0)
        {
            var authorities = options.TrustedAuthorities;
            handler.SslOptions.CertificateChainPolicy = ChainTrust.Policy(authorities);
            handler.SslOptions.RemoteCertificateValidationCallback = (_, server, chain, errors) => ChainTrust.AcceptsServer(server, chain, errors, authorities);
        }

        return handler;
    }
}
