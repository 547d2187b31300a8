using Granary.Client;
using Granary.Client.Connections;
using Granary.Hosting.InProcess;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;

namespace Granary.Server;

/// <summary>Registers a client that runs inside the server's process.</summary>
public static class InClusterClientExtensions
{
    /// <summary>
    /// Registers an <see cref="IGranaryClient"/> in a <see cref="GranaryHost"/> that calls the store in process, without a connection.
    /// Validation, errors, permissions and the audit log are the same as for a gRPC client.
    /// </summary>
    public static ISiloBuilder AddGranaryClient(this ISiloBuilder silo, Action<InClusterClientOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(silo);
        silo.Services.Configure(configure ?? (static _ => { }));
        silo.Services.TryAdd(new InProcessClientRegistration(CreateClient));
        return silo;
    }

    private static GranaryClient CreateClient(IServiceProvider services)
    {
        var adapter = services.GetService<InProcessAdapter>() ?? throw new InvalidOperationException(
            "silo.AddGranaryClient() needs a silo that GranaryHost has started. To use a separate server, remove that call, and call " +
            "services.AddGranaryClient(options => options.Endpoints.Add(URL)).");
        var options = services.GetRequiredService<IOptions<InClusterClientOptions>>().Value;
        var logger = services.GetRequiredService<ILoggerFactory>().CreateLogger(Telemetry.Name);
        var calls = new InProcessCalls(adapter, options.UserName, options.CallTimeout, TimeProvider.System) { Logger = logger };
        return new GranaryClient(calls, TimeProvider.System);
    }
}
