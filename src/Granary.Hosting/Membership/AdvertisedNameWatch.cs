using System.Net;
using System.Net.Sockets;
using Granary.Hosting.Lifetime;
using Granary.Settings;

namespace Granary.Hosting.Membership;

/// <summary>Restarts the server when its advertised host name no longer resolves to its silo's address, because Orleans connects only to addresses.</summary>
internal sealed class AdvertisedNameWatch(ServerOptions options, PeerEndpoint peer, ServerRestart restart, TimeProvider time)
    : IHostedService
{
    // A minute of checks. DNS caches may return a pod's previous address until its TTL ends, which is commonly 30 seconds.
    private const int MaxStaleAnswers = 12;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    private ITimer? _timer;
    private int _staleAnswers;

    public Func<string, Task<IPAddress[]>> Resolve { get; init; } = Dns.GetHostAddressesAsync;

    /// <summary>Adds the watch as the first service to start: a silo with an outdated address may never finish joining.</summary>
    public static void AddTo(IServiceCollection services, PeerEndpoint peer) =>
        services.AddSingleton(peer).Insert(0, ServiceDescriptor.Singleton<IHostedService, AdvertisedNameWatch>());

    public Task StartAsync(CancellationToken cancellationToken)
    {
        var url = new Uri(options.AdvertisedPeerUrls[0]);
        _timer = url.HostNameType == UriHostNameType.Dns ? time.CreateTimer(state => _ = Check(url.IdnHost), null, Interval, Interval) : null;
        return Task.CompletedTask;
    }

    public async Task StopAsync(CancellationToken cancellationToken) => await (_timer?.DisposeAsync() ?? default);

    private async Task Check(string host)
    {
        try
        {
            var addresses = await Resolve(host);
            if (addresses.Contains(peer.Advertised.Address))
            {
                Volatile.Write(ref _staleAnswers, 0);
            }
            else if (addresses.Length > 0 && (addresses.Any(ListensOn) || Interlocked.Increment(ref _staleAnswers) > MaxStaleAnswers))
            {
                restart.Request($"{host} no longer resolves to {peer.Advertised.Address}");
            }
        }
        catch (SocketException)
        {
            // An outage of DNS does not change the address.
        }
    }

    // An answer that leads to this process needs no confirmation. A member that started with a stale answer recovers that way.
    private bool ListensOn(IPAddress address) => options.ListenPeerUrls.Any(url =>
        url.IsWildcard ? PeerEndpoint.WhyNotFree(new IPEndPoint(address, 0)) is null : address.Equals(url.EndPoint?.Address));
}
