using System.Net;
using System.Net.Sockets;
using Granary.Hosting.Configuration;

namespace Granary.Hosting.Membership;

/// <summary>Restarts the server when its advertised host name no longer resolves to its silo's address, because Orleans connects only to addresses.</summary>
internal sealed class AdvertisedNameWatch(ServerOptions options, PeerEndpoint peer, ServerRestart restart, TimeProvider time) : IHostedLifecycleService
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    private ITimer? _timer;

    // Before the silo starts: with an outdated address, it may never finish joining.
    public Task StartingAsync(CancellationToken cancellationToken)
    {
        var url = new Uri(options.AdvertisedPeerUrls[0]);
        _timer = url.HostNameType == UriHostNameType.Dns ? time.CreateTimer(state => _ = Check(url.IdnHost), null, Interval, Interval) : null;
        return Task.CompletedTask;
    }

    public async Task StoppingAsync(CancellationToken cancellationToken) => await (_timer?.DisposeAsync() ?? default);

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    private async Task Check(string host)
    {
        try
        {
            if (await Dns.GetHostAddressesAsync(host) is [_, ..] addresses && !addresses.Contains(peer.Advertised.Address))
            {
                restart.Request($"{host} no longer resolves to {peer.Advertised.Address}");
            }
        }
        catch (SocketException)
        {
            // An outage of DNS does not change the address.
        }
    }
}
