using System.Diagnostics.Metrics;
using System.Net.Sockets;
using Granary.Gateway;
using Granary.Hosting.Health;
using Granary.Hosting.Http;
using Granary.Hosting.Metrics;
using Granary.Hosting.Startup;
using Granary.Replication.Raft;
using Granary.Settings;

namespace Granary.Hosting.Witnesses;

/// <summary>Serves a witness's health checks and metrics.</summary>
internal static class WitnessMonitoring
{
    /// <summary>Listens on the metrics URLs. Returns null if there are none.</summary>
    /// <exception cref="SettingsException">A URL cannot be used.</exception>
    public static async Task<WebApplication?> Start(
        ServerOptions options, RaftEngine engine, IMeterFactory meters, ILoggerFactory loggers, CancellationToken cancellationToken)
    {
        if (options.ListenMetricsUrls.Count == 0)
        {
            return null;
        }

        options = options with { ListenClientUrls = [], ListenClientHttpUrls = [] };
        var builder = ListenerComposition.CreateBuilder(options, meters);
        SecurityComposition.AddTls(builder.Services, options, loggers);
        var app = builder.Build();
        var metrics = ((IApplicationBuilder)app).New();
        metrics.UseGranaryMetrics();
        var handlers = new HttpHandlers(PlainText.NotFound, metrics.Build(), null, null, null);
        var health = new HealthEndpoints(new WitnessProbe(engine), new HealthMetrics(meters));
        var logger = loggers.CreateLogger(HttpDispatcher.LogCategory);
        app.Run(new HttpDispatcher(handlers, health, options, isAuthEnabled: static () => false, logger).Serve);

        app.Services.GetRequiredService<ProcessInstruments>();
        engine.Observe(meters);
        meters.Create(ServerInstruments.MeterName).CreateObservableGauge(
            "etcd_server_has_leader", () => engine.HasLeader ? 1 : 0, description: "1 if the cluster has a leader, otherwise 0.");
        try
        {
            await app.StartAsync(cancellationToken);
            return app;
        }
        catch (Exception exception) when (exception is SocketException or IOException)
        {
            await app.DisposeAsync();
            throw new SettingsException(StartFailures.OfListener(exception, options));
        }
    }
}
