using System.Diagnostics.Metrics;
using Granary.Api.Audit;
using Granary.Api.Health;
using Granary.Api.Identity;
using Granary.Api.Metrics;
using Granary.Api.Pipeline;
using Granary.Api.Services;
using Granary.Gateway;
using Granary.Grains.Replication;
using Granary.Hosting.Configuration;
using Granary.Hosting.GrpcTransport;
using Granary.Hosting.Health;
using Granary.Hosting.Http;
using Granary.Hosting.Listening;
using Granary.Hosting.Logging;
using Granary.Hosting.Membership;
using Granary.Hosting.Metrics;
using Granary.Hosting.Tls;
using Granary.Hosting.Tracing;
using Granary.WebConsole;
using Granary.WebConsole.GrainDashboard;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Runtime;

namespace Granary.Hosting;

/// <summary>Composes the web application: listeners, services and the middleware pipeline.</summary>
internal static class WebComposition
{
    /// <summary>All that needs no storage yet.</summary>
    public static WebApplicationBuilder Prepare(ServerOptions options, IMeterFactory meters, bool isProgram)
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions { ApplicationName = "granary" });

        builder.Services.AddSingleton<IHostLifetime, NoLifetime>();
        if (isProgram)
        {
            // Notifies systemd of readiness and shutdown. The configured log format is kept.
            builder.Services.AddSystemd();
        }

        LogOutput.Configure(builder.Logging, options.LogLevel, options.LogFormat);
        HandshakeAttempt.CaptureFailures(builder.Logging);
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => Listeners.Configure(kestrel, options));
        builder.Services.Configure<SocketTransportOptions>(Listeners.Configure);
        builder.Services.AddRoutingCore();
        builder.Services.Configure<HostOptions>(host => host.ShutdownTimeout = GranaryServer.ShutdownTimeout);

        // Before the silo, so that what its grains count when they come up is counted.
        builder.Services.AddGranaryMetrics(meters);
        builder.UseOrleans(silo => silo.UseGranary(options));
        if (options.Engine == Engine.Postgres)
        {
            // Starts after the silo, and before the client ports open.
            builder.Services.AddHostedService<Campaign>();
            builder.Services.AddHostedService(static services => services.GetRequiredService<MemberDirectory>());
            builder.Services.AddHostedService<PeerProbes>();
            builder.Services.AddSingleton<PeerMetrics>();
            builder.Services.AddSingleton<PeerTraffic>();
            builder.Services.AddSingleton<MemberDirectory>();
            builder.Services.AddSingleton(new CorruptionCheckOptions(options.CorruptCheckTime));
        }

        builder.Services.AddSingleton(options);
        builder.Services.AddSingleton(_ => new RpcMetrics(EtcdServices.All, meters, options.ExtensiveMetrics));
        builder.Services.AddSingleton<BoundUrls>();
        builder.Services.AddSingleton<TrafficCounter>();
        builder.Services.AddSingleton(new ConnectionBound(options.MaxConnections, ConnectionBound.MaxSilentConnections));
        builder.Services.AddSingleton<SlowRequests>();
        if (isProgram)
        {
            // It forces garbage collections, which an embedding application decides for itself.
            builder.Services.AddHostedService<MemoryReturn>();
        }

        if (options.EnableConsole && options.EnableGrpcGateway)
        {
            builder.Services.AddSingleton<History>();
            builder.Services.AddSingleton<RangeRates>();
            builder.Services.AddSingleton<RefusedRequests>();
            builder.Services.AddSingleton<HistoryEndpoint>();
            builder.Services.AddSingleton<ChildrenEndpoint>();
            builder.Services.AddHostedService<HistorySampler>();
            if (options.EnableGrainDashboard)
            {
                builder.Services.AddSingleton<DashboardSessions>();
                builder.Services.AddSingleton<GrainDashboardEndpoint>();
            }
        }

        builder.Services.AddSingleton<HealthProbe>();
        builder.Services.AddSingleton<HealthMetrics>();
        builder.Services.AddSingleton<HealthEndpoints>();
        builder.Services.AddSingleton(static _ => new GatewayRoutes(EtcdServices.All));
        builder.Services.AddSingleton(new Passwords(options.BcryptCost));
        builder.Services.AddSingleton<Callers>();
        builder.Services.AddSingleton<SessionSharing>();
        builder.Services.AddEtcdServices();
        builder.Services.AddGrpc(grpc =>
        {
            grpc.MaxReceiveMessageSize = RequestSize.MaxMessageBytes(options);
            grpc.MaxSendMessageSize = null;
            grpc.EnableDetailedErrors = false;

            // MethodTable responds to them.
            grpc.IgnoreUnknownServices = true;
            if (options.AuditLog is not null)
            {
                grpc.Interceptors.Add<AuditInterceptor>();
            }
        });
        builder.Services.AddGrpcHealthChecks(health => health.UseHealthChecksCache = false)
            .AddCheck<ReadinessHealthCheck>("readiness", HealthStatus.Unhealthy);
        builder.Services.AddGranaryTracing(options.Tracing);
        return builder;
    }

    /// <summary>Builds the application, once the storage is open.</summary>
    public static async Task<WebApplication> Assemble(WebApplicationBuilder builder)
    {
        var app = builder.Build();

        // The silo takes longer than all else together, and needs nothing of it.
        var silo = Task.Run(app.Services.GetRequiredService<Silo>);
        var metrics = ((IApplicationBuilder)app).New();
        metrics.UseGranaryMetrics();
        var serveMetrics = metrics.Build();
        app.Use(grpc => ActivatorUtilities.CreateInstance<HttpFront>(app.Services, grpc, serveMetrics).Serve);
        var options = app.Services.GetRequiredService<ServerOptions>();
        app.Use(new MethodTable(app.Services, routes => routes.MapEtcdServices(options)).Find);
        app.UseMiddleware<ServedCalls>();
        app.UseMiddleware<RequiredLeader>();
        if (options.Engine == Engine.Postgres)
        {
            app.UseMiddleware<LearnerCalls>();
        }

        app.Run(MethodTable.Serve);

        // The API's descriptors are slow to build, and a CPU is idle while the silo is built.
        _ = EtcdServices.All;
        await silo;
        app.Services.BeginInstruments();
        return app;
    }
}
