using System.Net;
using System.Net.Sockets;
using Granary.Hosting.Configuration;

namespace Granary.Hosting.Membership;

/// <summary>The endpoint at which other members reach this process's silo.</summary>
/// <param name="Listen">The listen address.</param>
/// <param name="Advertised">The address that the other members connect to.</param>
internal sealed record PeerEndpoint(IPEndPoint Listen, IPEndPoint Advertised)
{
    /// <summary>
    /// Checks that no other process listens on the endpoint. Orleans would share the port with it, and the first silo would be taken for an earlier incarnation
    /// of this one and be terminated.
    /// </summary>
    /// <exception cref="SettingsException">The endpoint cannot be bound.</exception>
    public void MustBeFree()
    {
        try
        {
            using var probe = new Socket(Listen.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
            probe.Bind(Listen);
            probe.Listen();
        }
        catch (SocketException exception)
        {
            throw new SettingsException($"cannot listen for peers on {Listen}: {SystemErrors.OfListener(exception)}. Each member needs its own --listen-peer-urls");
        }
    }

    /// <exception cref="SettingsException">The settings specify no usable endpoint.</exception>
    public static PeerEndpoint Of(ServerOptions options)
    {
        var listen = options.ListenPeerUrls.Count == 1 && options.ListenPeerUrls[0].EndPoint is { } endpoint
            ? endpoint
            : throw new SettingsException("--listen-peer-urls: specify exactly one address and port, such as http://10.0.0.1:2380");
        if (options.AdvertisedPeerUrls is not [var first, ..])
        {
            throw new SettingsException(
                $"--initial-advertise-peer-urls is required, because --listen-peer-urls={options.ListenPeerUrls[0]} is not an address at which the other members can reach this one");
        }

        var url = new Uri(first);
        try
        {
            var addresses = Dns.GetHostAddresses(url.IdnHost);
            var address = addresses.FirstOrDefault(static one => one.AddressFamily == AddressFamily.InterNetwork) ?? addresses[0];
            return new PeerEndpoint(listen, new IPEndPoint(address, url.Port));
        }
        catch (Exception exception) when (exception is SocketException or ArgumentException)
        {
            throw new SettingsException($"--initial-advertise-peer-urls={first}: {url.Host} does not resolve to an address: check DNS, or use an IP address");
        }
    }
}
