using System.Net;
using Granary.Orleans.Server.Deployments;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Granary.Orleans.Server.Silos;

/// <summary>Keeps the silo on loopback if its store is, and on ports that are free. The application's own settings replace these.</summary>
/// <remarks>Orleans shares a port that is in use without an error, and the two silos then receive each other's connections.</remarks>
internal sealed class SiloEndpoints(Deployment deployment, IServiceProvider services)
    : IConfigureOptions<EndpointOptions>, IPostConfigureOptions<EndpointOptions>, ILifecycleParticipant<ISiloLifecycle>, IDisposable
{
    // Each keeps other processes from its port, until Orleans listens there. For the gateway, that is at the end of the start.
    private readonly List<PortReservation> _reservations = [];

    // False if the application has replaced Orleans' listeners.
    private bool _canHandOver;

    public static void AddTo(IServiceCollection services)
    {
        services.AddSingleton<SiloEndpoints>().AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(Resolve);
        services.Insert(0, ServiceDescriptor.Singleton<IConfigureOptions<EndpointOptions>>(Resolve));
        services.AddSingleton<IPostConfigureOptions<EndpointOptions>>(Resolve);
        for (var i = 0; i < services.Count; i++)
        {
            if (services[i] is { IsKeyedService: true, KeyedImplementationFactory: { } create } listeners
                && listeners.ServiceType == typeof(IConnectionListenerFactory))
            {
                services[i] = ServiceDescriptor.KeyedSingleton<IConnectionListenerFactory>(
                    listeners.ServiceKey, (provider, key) => Resolve(provider).Wrap((IConnectionListenerFactory)create(provider, key)));
            }
        }

        static SiloEndpoints Resolve(IServiceProvider provider) => provider.GetRequiredService<SiloEndpoints>();
    }

    public void Configure(EndpointOptions options)
    {
        if (deployment.IsOnLoopback || deployment.IsTest)
        {
            UseReservedPorts(options);
        }
    }

    // The configured ports are those of the application, which may be running.
    public void PostConfigure(string? name, EndpointOptions options)
    {
        if (deployment.IsTool)
        {
            UseReservedPorts(options);
            options.SiloListeningEndpoint = null;
            options.GatewayListeningEndpoint = null;
        }
    }

    public void Participate(ISiloLifecycle lifecycle) => StartStep.ReleaseUnusedPorts.Run(lifecycle, _ =>
    {
        var options = services.GetRequiredService<IOptions<EndpointOptions>>().Value;
        var silo = options.SiloListeningEndpoint?.Port ?? options.SiloPort;
        var gateway = options.GatewayListeningEndpoint?.Port ?? options.GatewayPort;
        foreach (var unused in _reservations.Where(one => !_canHandOver || (one.Port != silo && one.Port != gateway)))
        {
            unused.Dispose();
        }

        return Task.CompletedTask;
    });

    public void Dispose() => _reservations.ForEach(static reservation => reservation.Dispose());

    // An Orleans client on a developer's machine expects the usual gateway port.
    private void UseReservedPorts(EndpointOptions options)
    {
        if (_reservations.Count == 0)
        {
            var prefersUsual = deployment is { IsTest: false, Server: { IsCluster: false, HasDataDirectory: true } };
            _reservations.Add(PortReservation.Take(prefersUsual ? options.SiloPort : 0));
            _reservations.Add(PortReservation.Take(prefersUsual ? options.GatewayPort : 0));
        }

        options.AdvertisedIPAddress = IPAddress.Loopback;
        options.SiloPort = _reservations[0].Port;
        options.GatewayPort = _reservations[1].Port;
    }

    private Handover Wrap(IConnectionListenerFactory orleans)
    {
        _canHandOver = true;
        return new Handover(orleans, _reservations);
    }

    private sealed class Handover(IConnectionListenerFactory orleans, List<PortReservation> reservations) : IConnectionListenerFactory
    {
        public async ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default)
        {
            using var reservation = reservations.Find(one => one.Port == (endpoint as IPEndPoint)?.Port);
            reservation?.AdmitSuccessor();
            return await orleans.BindAsync(endpoint, cancellationToken);
        }
    }
}
