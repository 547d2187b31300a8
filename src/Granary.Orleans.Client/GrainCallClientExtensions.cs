using Granary.Client;
using Granary.Client.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Hosting;

namespace Granary.Orleans.Client;

/// <summary>Registers a client that reaches the store through the gateways of a Granary cluster.</summary>
public static class GrainCallClientExtensions
{
    /// <summary>
    /// Registers an <see cref="IGranaryClient"/> whose requests are grain calls. The Orleans client must connect to servers that run with
    /// <c>--listen-orleans-url</c>. Validation, errors, permissions and the audit log are the same as for a gRPC client.
    /// </summary>
    public static IClientBuilder AddGranaryClient(this IClientBuilder builder, Action<GrainCallClientOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Services.Configure(configure ?? (static _ => { }));

        // Grains of the embedding application may let the client's exceptions reach their callers.
        builder.Services.AllowClientExceptions();
        builder.Services.TryAddSingleton<IGranaryClient>(static services => new GranaryClient(
            new GrainCalls(
                new CallGrains(services.GetRequiredService<IGrainFactory>()),
                services.GetRequiredService<IOptions<GrainCallClientOptions>>().Value,
                services.GetRequiredService<IOptions<StaticGatewayListProviderOptions>>().Value.Gateways.Count,
                services.GetRequiredService<IOptions<ClientMessagingOptions>>().Value.MaxMessageBodySize,
                TimeProvider.System)
            {
                Logger = services.GetRequiredService<ILoggerFactory>().CreateLogger(Telemetry.Name),
            },
            TimeProvider.System));
        return builder;
    }
}
