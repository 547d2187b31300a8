using System.Net;
using Granary.Api;
using Granary.Api.Membership;
using Granary.Hosting.Data;
using Granary.Hosting.Listening;
using Granary.Hosting.OrleansClients;
using Granary.Replication.Engines;
using Granary.Settings;
using Orleans.Runtime;

namespace Granary.Hosting.Startup;

/// <summary>What a server logs when it starts.</summary>
internal static partial class StartupLog
{
    public static void Ready(ILogger logger, ServerOptions options, ServerStorage storage, IServiceProvider services)
    {
        var state = storage.Replica.State;
        Log.Started(logger, ProductVersion.Granary, options.Engine, storage.Location, state.Revision, state.Term);
        if (services.GetRequiredService<IMembers>().HeldVersion is { } held)
        {
            Log.Holding(logger, held, ClusterVersion.Supported);
        }

        LogUrls(logger, options, services.GetRequiredService<BoundUrls>());
        if (services.GetService<GatewayPort>() is { } orleans)
        {
            var cluster = services.GetRequiredService<ILocalSiloDetails>().ClusterId;
            Log.ListeningForOrleansClients(logger, orleans.Advertised, cluster);
        }

        if (logger.IsEnabled(LogLevel.Debug))
        {
            var budget = GC.GetConfigurationVariables().GetValueOrDefault("GCGen0MaxBudget");
            Log.AllocationBudget(logger, budget);
        }

        if (AppContext.GetData("System.Threading.ThreadPool.UnfairSemaphoreSpinLimit") is "0")
        {
            Log.NotSpinning(logger);
        }

        Log.Ready(logger);
    }

    private static void LogUrls(ILogger logger, ServerOptions options, BoundUrls urls)
    {
        foreach (var (url, purpose) in urls.All)
        {
            var service = purpose switch
            {
                ListenerPurpose.Http => "HTTP requests",
                ListenerPurpose.Monitoring => "health checks and metrics",
                _ => "client requests",
            };
            Log.Listening(logger, service, url.Text);
            if (purpose.HasFlag(ListenerPurpose.Grpc) && !url.IsSecure && options.Tls.HasCertificate)
            {
                Log.Plain(logger, url.Text);
            }
        }

        if (options.EnableConsole && options.EnableGrpcGateway && urls.Console is { } console)
        {
            Log.Listening(logger, "the console", console);
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1, LogLevel.Information, "granary {Version}: engine {Engine}, data in {Place}, revision {Revision}, term {Term}")]
        public static partial void Started(ILogger logger, string version, Engine engine, string place, long revision, long term);

        [LoggerMessage(12, LogLevel.Information,
            "holding the upgrade at cluster version {Version}, of {Supported} supported: restart without --hold-upgrade to finish it")]
        public static partial void Holding(ILogger logger, int version, int supported);

        [LoggerMessage(2, LogLevel.Information, "serving {Service} on {Url}")]
        public static partial void Listening(ILogger logger, string service, string url);

        [LoggerMessage(9, LogLevel.Information, "serving Orleans clients on {Endpoint}, with cluster ID {ClusterId}")]
        public static partial void ListeningForOrleansClients(ILogger logger, IPEndPoint endpoint, string clusterId);

        [LoggerMessage(8, LogLevel.Debug, "the garbage collector's generation 0 budget is at most {Bytes} bytes")]
        public static partial void AllocationBudget(ILogger logger, object? bytes);

        [LoggerMessage(13, LogLevel.Debug, "idle workers of the thread pool do not spin, unless the environment sets a spin limit")]
        public static partial void NotSpinning(ILogger logger);

        [LoggerMessage(
            5, LogLevel.Warning, "{Url} is not secured by TLS, although a certificate is configured: listen on https:// to use it")]
        public static partial void Plain(ILogger logger, string url);

        [LoggerMessage(3, LogLevel.Information, "ready to serve client requests")]
        public static partial void Ready(ILogger logger);
    }
}
