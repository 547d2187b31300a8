using System.Net;
using System.Net.Sockets;
using Granary.Orleans.Server.Deployments;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Granary.Orleans.Server.Silos;

/// <summary>Keeps the silo on loopback if its store is, and on ports that are free. The application's own settings replace these.</summary>
/// <remarks>Orleans shares a port that is in use without an error, and the two silos then receive each other's connections.</remarks>
internal sealed class SiloEndpoints(Deployment deployment)
    : IConfigureOptions<EndpointOptions>, ILifecycleParticipant<ISiloLifecycle>, IDisposable
{
    // They keep the system from assigning the ports again, until Orleans listens.
    private readonly List<Socket> _reservations = [];
    private (int Silo, int Gateway)? _ports;

    public static void AddTo(IServiceCollection services)
    {
        services.AddSingleton<SiloEndpoints>().AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(Resolve);
        services.Insert(0, ServiceDescriptor.Singleton<IConfigureOptions<EndpointOptions>>(Resolve));

        static SiloEndpoints Resolve(IServiceProvider provider) => provider.GetRequiredService<SiloEndpoints>();
    }

    public void Configure(EndpointOptions options)
    {
        if (deployment.IsOnLoopback || deployment.IsTest)
        {
            _ports ??= (Reserve(options.SiloPort), Reserve(options.GatewayPort));
            options.AdvertisedIPAddress = IPAddress.Loopback;
            options.SiloPort = _ports.Value.Silo;
            options.GatewayPort = _ports.Value.Gateway;
        }
    }

    public void Participate(ISiloLifecycle lifecycle) => lifecycle.Subscribe(nameof(SiloEndpoints), ServiceLifecycleStage.First, _ =>
    {
        Dispose();
        return Task.CompletedTask;
    });

    public void Dispose() => _reservations.ForEach(static socket => socket.Dispose());

    // An Orleans client on a developer's machine expects the usual gateway port.
    private int Reserve(int usual)
    {
        try
        {
            return Listen(deployment is { IsTest: false, Server: { IsCluster: false, HasDataDirectory: true } } ? usual : 0);
        }
        catch (SocketException)
        {
            return Listen(port: 0);
        }
    }

    private int Listen(int port)
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        _reservations.Add(socket);
        socket.Bind(new IPEndPoint(IPAddress.Loopback, port));
        socket.Listen();
        return ((IPEndPoint)socket.LocalEndPoint!).Port;
    }
}
