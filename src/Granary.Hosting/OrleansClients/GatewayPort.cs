using System.Net;
using Granary.Hosting.Membership;
using Granary.Settings;
using Orleans.Configuration;

namespace Granary.Hosting.OrleansClients;

/// <summary>The silo's gateway, to which Orleans clients connect. Like the peer port, it gives full access to every process that it accepts.</summary>
/// <param name="Listen">The listen address.</param>
/// <param name="Advertised">The address that clients connect to. Orleans routes their first calls by it, so its IP address must be the silo's own.</param>
internal sealed record GatewayPort(IPEndPoint Listen, IPEndPoint Advertised)
{
    private const string Flag = GatewayChecks.Flag;

    /// <summary>Returns the gateway of a starting server, or null if it has none.</summary>
    /// <exception cref="SettingsException">The port is in use, or clients would have no address to connect to.</exception>
    public static GatewayPort? Reserve(ServerOptions options, PeerEndpoint? peer)
    {
        var gateway = Of(options, peer);
        if (gateway is not null && PeerEndpoint.WhyNotFree(gateway.Listen) is { } reason)
        {
            throw new SettingsException(
                $"cannot listen for Orleans clients on {gateway.Listen}: {reason}. Each server needs its own {Flag}");
        }

        return gateway;
    }

    /// <summary>Returns the gateway that the settings describe, or null.</summary>
    /// <exception cref="SettingsException">Clients would have no address to connect to.</exception>
    public static GatewayPort? Of(ServerOptions options, PeerEndpoint? peer)
    {
        if (options.ListenOrleansUrl is not { EndPoint: { } listen } url)
        {
            return null;
        }

        var address = peer?.Advertised.Address ?? AddressWithoutPeers(options, url);
        if (!url.IsWildcard && !IPAddress.IsLoopback(listen.Address) && !listen.Address.Equals(address))
        {
            throw new SettingsException($"{Flag}={url}: clients must connect to {address}, the address of this member's peer URL. Listen on that address, or on 0.0.0.0");
        }

        return new GatewayPort(listen, new IPEndPoint(url.IsWildcard ? address : listen.Address, listen.Port));
    }

    /// <summary>Opens the gateway when the silo starts.</summary>
    public void AddTo(EndpointOptions endpoint)
    {
        endpoint.GatewayPort = Listen.Port;
        endpoint.GatewayListeningEndpoint = Listen;
    }

    private static IPAddress AddressWithoutPeers(ServerOptions options, ListenUrl url)
    {
        if (!url.IsWildcard)
        {
            return url.EndPoint!.Address;
        }

        if (options.InitialAdvertisePeerUrls is null)
        {
            throw new SettingsException(
                $"{Flag}={url} is not an address that clients can connect to: name one, or give the host in --initial-advertise-peer-urls");
        }

        return PeerEndpoint.Of(options).Advertised.Address;
    }
}
