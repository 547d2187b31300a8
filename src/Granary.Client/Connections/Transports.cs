using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;

namespace Granary.Client.Connections;

/// <summary>Opens and tracks the sockets of one <see cref="Connection"/>. It usually has one.</summary>
/// <remarks>
/// .NET adds one at the server's limit of streams, and rarely for a request that races with the first. A probe cannot choose among them,
/// so only the keep-alive pings find a silent socket beside one that serves.
/// </remarks>
internal sealed class Transports(ConnectionSettings settings, int firstAddress)
{
    private readonly ClientCertificates _certificates = settings.Tls.Current();
    private readonly ConcurrentDictionary<Http2TransportStream, bool> _open = new();
    private long _receivedBytes;
    private volatile bool _isOutdated;

    public long ReceivedBytes => Interlocked.Read(ref _receivedBytes);

    public bool IsEstablished => _open.Keys.Any(static transport => transport.IsEstablished);

    /// <summary>Whether a certificate file has changed. A handler's certificates are fixed, so it opens no more sockets then.</summary>
    public bool IsOutdated => _isOutdated;

    public SocketsHttpHandler CreateHandler() => new()
    {
        UseProxy = false,
        AllowAutoRedirect = false,
        UseCookies = false,
        EnableMultipleHttp2Connections = true,
        ConnectTimeout = settings.ConnectTimeout,
        ConnectCallback = Connect,
        SslOptions = settings.Tls.OptionsWith(_certificates),
        PlaintextStreamFilter = Wrap,
        KeepAlivePingDelay = settings.KeepAlivePingDelay,
        KeepAlivePingTimeout = settings.KeepAlivePingTimeout,

        // Servers treat pings on a connection without calls as abuse.
        KeepAlivePingPolicy = HttpKeepAlivePingPolicy.WithActiveRequests,
    };

    public void TimeOutHandshakes()
    {
        foreach (var transport in _open.Keys)
        {
            transport.TimeOutHandshake();
        }
    }

    public void CountReceived(int bytes) => Interlocked.Add(ref _receivedBytes, bytes);

    public void Remove(Http2TransportStream transport) => _open.TryRemove(transport, out _);

    private async ValueTask<Stream> Connect(SocketsHttpConnectionContext context, CancellationToken cancellationToken)
    {
        if (!ReferenceEquals(settings.Tls.Current(), _certificates))
        {
            _isOutdated = true;
            throw new IOException("The certificate files have changed.");
        }

        var host = context.DnsEndPoint.Host;
        var addresses = IPAddress.TryParse(host, out var literal)
            ? [literal]
            : await Dns.GetHostAddressesAsync(host, cancellationToken).ConfigureAwait(false);
        var socket = await AddressRace.Connect(addresses, context.DnsEndPoint.Port, firstAddress, cancellationToken).ConfigureAwait(false);
        return new NetworkStream(socket, ownsSocket: true);
    }

    private ValueTask<Stream> Wrap(SocketsHttpPlaintextStreamFilterContext context, CancellationToken cancellationToken)
    {
        if (context.NegotiatedHttpVersion.Major != 2)
        {
            return new(context.PlaintextStream);
        }

        var transport = new Http2TransportStream(context.PlaintextStream, settings.ConnectTimeout, settings.WriteTimeout, this);
        _open.TryAdd(transport, true);
        return new(transport);
    }
}
