using System.Net;
using System.Net.Sockets;
using Granary.Gateway;
using Granary.Platform;
using Granary.Security.Tls;
using Granary.Settings;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;

namespace Granary.Hosting.Listening;

/// <summary>Opens the listeners, each for its purpose, with limits that protect against idle or greedy clients.</summary>
internal static class Listeners
{
    // Kestrel doubles its limit to bound the streams that it still tracks, in an int: more would turn into a small limit.
    private const uint MaxStreamsPerConnection = 1 << 29;

    // The limit per request; large enough for long tokens.
    private const int MaxHeaderBytes = 128 << 10;

    // Repeating a header costs Kestrel time that is quadratic in this number.
    private const int MaxHeaderCount = 500;

    // The read buffer of a connection. All requests in it are started before any is served, and each byte may expand to 4 KiB of headers.
    public const int ReadAtOnce = 16 << 10;

    private const int KeepAliveSeconds = 15;
    private const int KeepAliveProbes = 9;

    // Monitoring has its own small limit, so that it can connect even when the client limit is reached.
    private const int MaxMonitoring = 64;

    public static void Configure(KestrelServerOptions kestrel, ServerOptions options)
    {
        // Every bound that etcd does not have would end or stall a client that etcd serves.
        kestrel.AddServerHeader = false;
        kestrel.AllowAlternateSchemes = true;
        kestrel.RequestHeaderEncodingSelector = RequestHeaderEncodings.Select;
        kestrel.Limits.MaxRequestHeaderCount = MaxHeaderCount;
        kestrel.Limits.MaxRequestBodySize = null;
        kestrel.Limits.MaxResponseBufferSize = ResponseSender.BufferBytes;
        kestrel.Limits.MinRequestBodyDataRate = null;
        kestrel.Limits.MinResponseDataRate = null;
        kestrel.Limits.KeepAliveTimeout = options.IdleConnectionTimeout;
        kestrel.Limits.RequestHeadersTimeout = options.RequestHeadersTimeout;
        kestrel.Limits.MaxRequestHeadersTotalSize = MaxHeaderBytes;
        kestrel.Limits.Http2.MaxRequestHeaderFieldSize = MaxHeaderBytes;
        kestrel.Limits.Http2.MaxStreamsPerConnection = (int)Math.Min(options.MaxConcurrentStreams, MaxStreamsPerConnection);
        kestrel.Limits.Http2.InitialConnectionWindowSize = 4 << 20;
        kestrel.Limits.Http2.InitialStreamWindowSize = 1 << 20;
        kestrel.Limits.Http2.KeepAlivePingDelay = AtLeastASecond(options.PingInterval);
        kestrel.Limits.Http2.KeepAlivePingTimeout = AtLeastASecond(options.PingTimeout);

        var traffic = kestrel.ApplicationServices.GetRequiredService<TrafficCounter>();
        var clients = kestrel.ApplicationServices.GetRequiredService<ConnectionLimit>();
        var onClientPort = options.ListenClientHttpUrls.Count > 0 ? ListenerPurpose.Grpc : ListenerPurpose.All;
        Listen(kestrel, options, options.ListenClientUrls, onClientPort, clients, traffic);
        Listen(kestrel, options, options.ListenClientHttpUrls, ListenerPurpose.Http, clients, traffic);
        var monitors = new ConnectionLimit(MaxMonitoring, MaxMonitoring);
        Listen(kestrel, options, options.ListenMetricsUrls, ListenerPurpose.Monitoring, monitors, traffic: null);
        if (kestrel.ApplicationServices.GetService<StoreListeners>() is { } stores)
        {
            kestrel.Listen(stores.Ports, listen => Use(listen, options, new(ListenerPurpose.All, stores.IsSecure), clients, traffic: null));
            kestrel.Listen(stores.Relayed, listen => Use(listen, options, new(ListenerPurpose.All, false), clients, traffic: null));
        }
    }

    public static void Configure(SocketTransportOptions sockets)
    {
        sockets.CreateBoundListenSocket = Bind;
        sockets.MaxReadBufferSize = ReadAtOnce;

        // An idle connection then holds 4 KiB. Otherwise each 4 KiB of a request costs two system calls instead of one.
        sockets.WaitForDataBeforeAllocatingBuffer = false;
    }

    /// <summary>
    /// Binds a socket with TCP keep-alives at etcd's intervals. A client that loses power or its network does not close its connection, and a watch may be idle
    /// for weeks.
    /// </summary>
    public static Socket Bind(EndPoint endpoint)
    {
        if (endpoint is UnixDomainSocketEndPoint file)
        {
            RemoveIfLeft(file);
        }

        var socket = SocketTransportOptions.CreateDefaultBoundListenSocket(endpoint);
        if (endpoint is UnixDomainSocketEndPoint)
        {
            // Before it listens, so that the umask of an embedding application cannot let other users in.
            PrivateFiles.Restrict(endpoint.ToString()!);
        }

        if (endpoint is IPEndPoint)
        {
            // Accepted connections inherit these options.
            TcpKeepAlive.Enable(socket, KeepAliveSeconds, KeepAliveProbes);
        }

        return socket;
    }

    /// <summary>Removes the socket file that a killed process has left, which would prevent binding. A file that still has a listener is kept.</summary>
    private static void RemoveIfLeft(UnixDomainSocketEndPoint endpoint)
    {
        var file = new FileInfo(endpoint.ToString());
        if (file is not { Exists: true, Length: 0 })
        {
            return;
        }

        using var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            socket.Connect(endpoint);
        }
        catch (SocketException exception) when (exception.SocketErrorCode == SocketError.ConnectionRefused)
        {
            file.Delete();
        }
    }

    // Kestrel's minimum is one second. Zero means infinite.
    private static TimeSpan AtLeastASecond(TimeSpan time) =>
        time == TimeSpan.Zero ? TimeSpan.MaxValue : time < TimeSpan.FromSeconds(1) ? TimeSpan.FromSeconds(1) : time;

    private static void Listen(
        KestrelServerOptions kestrel,
        ServerOptions options,
        IReadOnlyList<ListenUrl> urls,
        ListenerPurpose purpose,
        ConnectionLimit limit,
        TrafficCounter? traffic)
    {
        foreach (var url in urls)
        {
            if (url.EndPoint is { } endpoint)
            {
                kestrel.Listen(endpoint, listen => Prepare(listen, url));
            }
            else
            {
                kestrel.ListenUnixSocket(url.SocketPath!, listen => Prepare(listen, url));
            }
        }

        void Prepare(ListenOptions listen, ListenUrl url)
        {
            kestrel.ApplicationServices.GetRequiredService<BoundUrls>().Add(url, purpose, listen);
            Use(listen, options, new ListenerFeature(purpose, url.IsSecure), limit, traffic);
        }
    }

    private static void Use(
        ListenOptions listen, ServerOptions options, ListenerFeature feature, ConnectionLimit limit, TrafficCounter? traffic)
    {
        listen.Use(next => connection => limit.Serve(connection, next));
        if (traffic is not null)
        {
            listen.Use(next => connection => traffic.Serve(connection, next));
        }

        listen.Use(static next => connection => BulkWriter.Serve(connection, next));
        var router = listen.ApplicationServices.GetService<IConnectionRouter>();
        if (feature.IsSecure)
        {
            listen.Secure(listen.ApplicationServices.GetRequiredService<ServerTls>(), options.Tls, router);
        }

        listen.ServeBoth(feature, options.RequestHeadersTimeout);
        if (router is not null)
        {
            listen.Use(next => connection => router.Serve(connection, next));
        }

        // After the router, so that a relayed connection passes it only at its target.
        listen.Use(static next => connection => LateFrameTransport.Serve(connection, next));
    }
}
