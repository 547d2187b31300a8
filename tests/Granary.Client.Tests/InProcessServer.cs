extern alias program;

using program::Granary.Server;

[assembly: AssemblyFixture(typeof(Granary.Client.Tests.InProcessServer))]

namespace Granary.Client.Tests;

/// <summary>An in-process Granary that the tests share. Each test uses its own keys.</summary>
public sealed class InProcessServer : IAsyncLifetime
{
    private GranaryHost? _host;
    private OrleansClientHost? _orleans;

    public static InProcessServer? Shared { get; private set; }

    /// <summary>The in-process client. Disposing it has no effect.</summary>
    public GranaryClient Client => field ??= _host!.Services.CreateInProcessClient();

    /// <summary>The client over grain calls. Disposing it has no effect.</summary>
    public GranaryClient OrleansClient => (GranaryClient)_orleans!.Store;

    public async ValueTask InitializeAsync()
    {
        var address = $"http://127.0.0.1:{LoopbackPorts.Take()}";
        _host = await GranaryHost.StartAsync(
            new Dictionary<string, string>
            {
                ["engine"] = "memory",
                ["listen-client-urls"] = address,
                ["advertise-client-urls"] = address,
                ["listen-orleans-url"] = $"http://127.0.0.1:{LoopbackPorts.Take()}",
                ["log-level"] = "error",
            });
        _orleans = await OrleansClientHost.Connect([_host.OrleansGateway!], _host.OrleansClusterId);
        Shared = this;
    }

    public async ValueTask DisposeAsync()
    {
        await (_orleans?.DisposeAsync() ?? default);
        await (_host?.DisposeAsync() ?? default);
    }
}
