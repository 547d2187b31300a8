using System.Diagnostics.Metrics;
using Granary.Api.Metrics;
using Granary.Backup.Uploading;
using Granary.Grains.KeyRanges;
using Granary.Grains.Leases;
using Granary.Grains.Watches;
using Granary.Hosting.Health;
using Granary.Replication.Commits;
using Granary.Replication.Raft;
using Granary.Storage.Replicas.Views;
using Granary.Streams.Subscribers;
using OpenTelemetry.Exporter;
using OpenTelemetry.Metrics;

namespace Granary.Hosting.Metrics;

/// <summary>Exports the metrics of Granary, Orleans, Kestrel and the runtime in the Prometheus text format.</summary>
internal static class MetricsExtensions
{
    public const string Path = "/metrics";

    // Instruments with this unit are exported only under etcd's name, because the Prometheus convention is seconds.
    private const string Milliseconds = "ms";

    private static readonly string[] MeterNames =
    [
        KeyRangeMetrics.MeterName, CommitLogMetrics.Name, StorageMetrics.Name, HealthMetrics.MeterName, RpcMetrics.MeterName, ServerInstruments.MeterName,
        ProcessInstruments.MeterName, PeerMetrics.MeterName, RaftMetrics.MeterName, BackupMonitor.MeterName,
        SubscriptionMetrics.MeterName, "Microsoft.Orleans", "System.Runtime", "Microsoft.AspNetCore.Server.Kestrel",
    ];

    /// <summary>Exports the meters of one server. Other servers in the process have factories of their own, whose meters are dropped here.</summary>
    /// <param name="services">The server's services.</param>
    /// <param name="meters">The server's meter factory. The caller disposes of it.</param>
    public static void AddGranaryMetrics(this IServiceCollection services, IMeterFactory meters)
    {
        var meterNames = meters is StoreMeters ofStore ? Array.ConvertAll(MeterNames, ofStore.NameOf) : MeterNames;

        // A meter without a scope, such as the runtime's, describes the whole process.
        bool IsOfAnotherHost(Instrument instrument) =>
            instrument.Meter.Scope is { } scope && scope != meters && meterNames.Contains(instrument.Meter.Name);
        bool IsOurs(Instrument instrument) => IsGranary(instrument, meters);

        services.AddSingleton(meters).AddMetrics();
        services.AddSingleton<ServerInstruments>();
        services.AddSingleton<ProcessInstruments>();
        services.AddOpenTelemetry().WithMetrics(metrics =>
        {
            metrics
                .AddMeter(meterNames)
                .SetMaxMetricStreams(2000)
                .AddView(instrument =>
                    IsOurs(instrument) && instrument.Unit != Milliseconds ? Named(instrument, instrument.Name, EtcdNames.BoundsOf(instrument.Unit)) : null);
            for (var i = 0; i < EtcdNames.MaxNames; i++)
            {
                var which = i;
                metrics.AddView(instrument => IsOurs(instrument) && EtcdNames.Of(instrument.Name) is var names && names.Count > which
                    ? Named(instrument, names[which].Name, names[which].Bounds ?? [])
                    : null);
            }

            metrics.AddView(instrument =>
                IsOfAnotherHost(instrument) ? MetricStreamConfiguration.Drop
                : IsOurs(instrument) ? null
                : new MetricStreamConfiguration { CardinalityLimit = SeriesLimits.Of(instrument) });

            metrics.AddPrometheusExporter(prometheus =>
            {
                prometheus.ScopeInfoEnabled = false;
                prometheus.TargetInfoEnabled = false;

                // As in etcd, a scrape shows the effect of a call that has returned, such as a transfer of the leadership.
                prometheus.ScrapeResponseCacheDurationMilliseconds = 0;
            });
        });
    }

    /// <summary>Serves the metrics in this branch of the pipeline.</summary>
    public static void UseGranaryMetrics(this IApplicationBuilder app)
    {
        app.Use(static exporter => new BareNames(exporter).Serve);
        app.UseOpenTelemetryPrometheusScrapingEndpoint(Path);
    }

    /// <summary>Creates the instruments that observe the server and its process.</summary>
    public static void BeginInstruments(this IServiceProvider services)
    {
        services.GetRequiredService<ServerInstruments>();
        services.GetRequiredService<ProcessInstruments>();
        services.GetService<SubscriptionMetrics>();
        ShowZeros(services);
    }

    /// <summary>Exports counters from startup, instead of only after their first increment.</summary>
    private static void ShowZeros(IServiceProvider services)
    {
        // Resolving these creates their instruments.
        services.GetRequiredService<KeyRangeMetrics>();
        services.GetRequiredService<WatchMetrics>();
        services.GetRequiredService<LeaseMetrics>();
        services.GetRequiredService<BackupMonitor>();
        var meters = services.GetRequiredService<IMeterFactory>();
        using var listener = new MeterListener();
        listener.InstrumentPublished = (instrument, _) =>
        {
            switch (IsGranary(instrument, meters) ? instrument : null)
            {
                case Counter<int> counter:
                    counter.Add(0);
                    break;
                case Counter<long> counter:
                    counter.Add(0);
                    break;
                case UpDownCounter<int> counter:
                    counter.Add(0);
                    break;
                case UpDownCounter<long> counter:
                    counter.Add(0);
                    break;
            }
        };
        listener.Start();
    }

    private static bool IsGranary(Instrument instrument, IMeterFactory meters) =>
        instrument.Meter.Scope == meters && instrument.Name.StartsWith("granary.", StringComparison.Ordinal);

    private static MetricStreamConfiguration Named(Instrument instrument, string name, double[] bounds)
    {
        var limit = SeriesLimits.Of(instrument);
        return instrument.GetType().GetGenericTypeDefinition() == typeof(Histogram<>)
            ? new ExplicitBucketHistogramConfiguration { Name = name, Boundaries = bounds, CardinalityLimit = limit }
            : new MetricStreamConfiguration { Name = name, CardinalityLimit = limit };
    }
}
