using System.Diagnostics.Metrics;
using Granary.Api.Calls;
using Granary.Api.Membership;
using Granary.Hosting.Lifetime;
using Granary.Hosting.Listening;
using Granary.Hosting.Logging;
using Granary.Hosting.Metrics;
using Granary.Security.Tls;
using Granary.Settings;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;

namespace Granary.Hosting.Startup;

/// <summary>Composes what a server and a witness share: Kestrel with its listeners, logging and metrics.</summary>
internal static class ListenerComposition
{
    public static WebApplicationBuilder CreateBuilder(ServerOptions options, IMeterFactory meters, ILoggerFactory? output = null)
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions { ApplicationName = "granary" });
        builder.Services.AddSingleton<IHostLifetime, NoLifetime>();
        var bound = new BoundUrls();
        builder.Services.AddSingleton(bound);
        builder.Services.AddSingleton<IBoundPorts>(bound);
        builder.Services.AddSingleton<TrafficCounter>();
        builder.Services.AddSingleton<LongRunningCalls>();
        builder.Services.AddSingleton(new ConnectionLimit(options.MaxConnections, ConnectionLimit.MaxSilentConnections));
        LogOutput.Configure(builder.Logging, options.LogLevel, options.LogFormat, output);
        HandshakeAttempt.CaptureFailures(builder.Logging);
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => Listeners.Configure(kestrel, options));
        builder.Services.Configure<SocketTransportOptions>(Listeners.Configure);
        builder.Services.AddRoutingCore();
        builder.Services.Configure<HostOptions>(host => host.ShutdownTimeout = ServerContext.ShutdownTimeout);

        // Before the silo, so that measurements from its grains' activation are recorded.
        builder.Services.AddGranaryMetrics(meters);
        return builder;
    }
}
