using Granary.Client;
using Granary.Hosting.InProcess;
using Granary.Server.InProcess;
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
        silo.Services.TryAddSingleton<IGranaryClient>(static services => new GranaryClient(
            new InProcessCalls(
                services.GetRequiredService<InProcessAdapter>(),
                services.GetRequiredService<IOptions<InClusterClientOptions>>().Value,
                TimeProvider.System),
            TimeProvider.System));
        return silo;
    }
}
