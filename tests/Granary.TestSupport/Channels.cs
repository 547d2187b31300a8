using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using Grpc.Core;
using Grpc.Net.Client;

namespace Granary.TestSupport;

/// <summary>HTTP/2 channels that add nothing to a call: no proxy, no retries, no limits of their own.</summary>
public static class Channels
{
    public static GrpcChannel To(string address) => ToAny([address]);

    /// <summary>A channel that sends each call to a random server.</summary>
    public static GrpcChannel ToAny(IReadOnlyList<string> addresses) => GrpcChannel.ForAddress(addresses[0], new GrpcChannelOptions
    {
        HttpHandler = addresses.Count == 1 ? Handler() : new AnyServer(addresses) { InnerHandler = Handler() },
        DisposeHttpClient = true,
        Credentials = ChannelCredentials.Insecure,
        MaxReceiveMessageSize = null,
        MaxSendMessageSize = null,
        MaxRetryAttempts = null,
    });

    /// <summary>A channel without a reconnect backoff, so that a call fails only if the server is down at that time.</summary>
    /// <inheritdoc cref="Http"/>
    public static GrpcChannel WithoutBackoff(string address, Authority? trusted = null, Func<int?>? readRate = null)
    {
        // gRPC leaves the connections of an HttpClient to that client.
        var http = Http(address, trusted, readRate);
        return GrpcChannel.ForAddress(address, new() { HttpClient = http, DisposeHttpClient = true, MaxReceiveMessageSize = null });
    }

    /// <summary>A channel that presents a client certificate, and reaches every host name on the loopback address.</summary>
    public static GrpcChannel WithCertificate(string address, Authority trusted, (string CertificateFile, string KeyFile) client)
    {
        var handler = Trusting(trusted);
        handler.ConnectCallback = ToLoopback;
        handler.SslOptions.ClientCertificates = [X509Certificate2.CreateFromPemFile(client.CertificateFile, client.KeyFile)];
        return GrpcChannel.ForAddress(address, new GrpcChannelOptions { HttpClient = new HttpClient(handler), DisposeHttpClient = true });
    }

    /// <summary>An HTTP client without a timeout.</summary>
    /// <param name="trusted">The CA of an https address.</param>
    /// <param name="readRate">Returns how many bytes per second a connection reads at present; null for no limit.</param>
    public static HttpClient Http(string address, Authority? trusted = null, Func<int?>? readRate = null) =>
        new(Trusting(trusted, readRate)) { BaseAddress = new Uri(address), Timeout = Timeout.InfiniteTimeSpan };

    private static SocketsHttpHandler Trusting(Authority? trusted, Func<int?>? readRate = null)
    {
        var handler = Handler();
        if (readRate is not null)
        {
            handler.PlaintextStreamFilter = (context, _) => new(new ThrottledStream(context.PlaintextStream, readRate));
        }

        handler.SslOptions.CertificateChainPolicy = trusted is null ? null : new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            CustomTrustStore = { X509CertificateLoader.LoadCertificateFromFile(trusted.CertificateFile) },
            RevocationMode = X509RevocationMode.NoCheck,
        };
        return handler;
    }

    private static async ValueTask<Stream> ToLoopback(SocketsHttpConnectionContext context, CancellationToken cancellationToken)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        await socket.ConnectAsync(IPAddress.Loopback, context.DnsEndPoint.Port, cancellationToken);
        return new NetworkStream(socket, ownsSocket: true);
    }

    private static SocketsHttpHandler Handler() => new() { UseProxy = false, EnableMultipleHttp2Connections = true };

    /// <summary>A client for handcrafted request bytes. It uses one HTTP/2 connection and bypasses the gRPC client.</summary>
    public static HttpClient RawHttp2(string address) => new(new SocketsHttpHandler { UseProxy = false }, disposeHandler: true)
    {
        BaseAddress = new Uri(address),
        DefaultRequestVersion = HttpVersion.Version20,
        DefaultVersionPolicy = HttpVersionPolicy.RequestVersionExact,
    };

    private sealed class AnyServer(IReadOnlyList<string> addresses) : DelegatingHandler
    {
        protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
        {
            request.RequestUri = new Uri(new Uri(addresses[Random.Shared.Next(addresses.Count)]), request.RequestUri!.PathAndQuery);
            return base.SendAsync(request, cancellationToken);
        }
    }
}
