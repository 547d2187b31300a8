using System.Net;
using System.Net.Sockets;
using Granary.Hosting.Listening;
using Granary.Platform;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;

namespace Granary.Orleans.Server.Deployments;

/// <summary>Holds a loopback port from its choice until its use, so that an application that starts concurrently chooses another.</summary>
internal sealed class PortReservation : IDisposable
{
    private Socket? _socket;

    private PortReservation(int port)
    {
        _socket = Listeners.Bind(new IPEndPoint(IPAddress.Loopback, port));
        try
        {
            // On Unix, several sockets can bind a port, but only one can listen.
            _socket.Listen();
        }
        catch (SocketException)
        {
            _socket.Dispose();
            throw;
        }

        Port = ((IPEndPoint)_socket.LocalEndPoint!).Port;
    }

    public int Port { get; }

    /// <summary>Reserves a port, or a free one if that is taken or 0.</summary>
    public static PortReservation Take(int preferred) => TryTake(preferred) ?? new PortReservation(port: 0);

    /// <summary>Returns null if the port is taken.</summary>
    public static PortReservation? TryTake(int port)
    {
        try
        {
            return new PortReservation(port);
        }
        catch (SocketException)
        {
            return null;
        }
    }

    /// <summary>Gives the socket to the first server that listens on its port.</summary>
    public void OfferToKestrel(IServiceCollection server) => server.PostConfigure<SocketTransportOptions>(sockets =>
    {
        var reserved = new IPEndPoint(IPAddress.Loopback, Port);
        var bind = sockets.CreateBoundListenSocket;
        sockets.CreateBoundListenSocket = endpoint =>
            reserved.Equals(endpoint) && Interlocked.Exchange(ref _socket, null) is { } socket ? socket : bind(endpoint);
    });

    /// <summary>Lets Orleans' listener, which shares its port, bind it. On Linux, the port is never free in between.</summary>
    public void AdmitSuccessor()
    {
        if (_socket is { } socket && !SharedPorts.TryShare(socket))
        {
            Dispose();
        }
    }

    public void Dispose() => Interlocked.Exchange(ref _socket, null)?.Dispose();
}
