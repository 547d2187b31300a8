using Granary.Gateway;
using Granary.Gateway.PlainKeys;
using Granary.Hosting.GrpcTransport;
using Granary.Hosting.Health;
using Granary.Hosting.Metrics;
using Granary.Hosting.OrleansClients;
using Granary.Hosting.Stores;
using Granary.Settings;
using Granary.Storage.Replicas;
using Granary.WebConsole;
using Orleans.Runtime;

namespace Granary.Hosting.Http;

/// <summary>Composes the handlers of the client ports: gRPC, JSON, plain keys, the console, health and metrics.</summary>
internal static class HttpComposition
{
    public static void AddTo(IServiceCollection services, ServerOptions options)
    {
        if (options.EnableConsole)
        {
            services.AddGranaryConsole(
                new ConsoleOptions(options.ConsoleReadOnly, options.EnableGrpcGateway, options.EnableGrainDashboard, options.Name));
        }

        services.AddSingleton<HealthMetrics>();
        services.AddSingleton<HealthEndpoints>();
        services.AddSingleton<GatewayEndpoint>();
        services.AddSingleton<PlainKeysEndpoint>();
        GrpcEndpoint.Register(services, ApiSettings.Of(options).MaxMessageBytes);
    }

    public static HttpDispatcher CreateDispatcher(IServiceProvider services, ServerOptions options)
    {
        var metrics = new ApplicationBuilder(services);
        metrics.UseGranaryMetrics();

        // The console loads its files on first use.
        var handlers = new HttpHandlers(
            services.GetRequiredService<GrpcEndpoint>().Serve,
            metrics.Build(),
            options.EnableGrpcGateway ? services.GetRequiredService<GatewayEndpoint>().Serve : null,
            options.EnableGrpcGateway ? services.GetRequiredService<PlainKeysEndpoint>().Serve : null,
            options.EnableConsole ? http => services.GetRequiredService<ConsoleEndpoint>().Serve(http) : null,
            options.ListenOrleansUrl is null
                ? null
                : new ClusterIdEndpoint(
                    services.GetRequiredService<ILocalSiloDetails>(), services.GetRequiredService<GatewayAccess>()).Serve);
        var health = services.GetRequiredService<HealthEndpoints>();
        var replica = services.GetRequiredService<Replica>();
        var logger = services.GetRequiredService<ILoggerFactory>().CreateLogger(HttpDispatcher.LogCategory);
        return new HttpDispatcher(handlers, health, options, () => replica.State.Auth.IsEnabled, logger);
    }
}
