using System.Collections.Concurrent;
using System.Diagnostics.Metrics;

namespace Granary.Hosting.Health;

/// <summary>Counts health checks, and records the last result of each.</summary>
internal sealed class HealthMetrics
{
    public const string MeterName = "Granary.Health";

    private readonly ConcurrentDictionary<(string Type, string Name), bool> _last = new();
    private readonly Counter<int> _checks;

    private long _successes;
    private long _failures;

    public HealthMetrics(IMeterFactory meters)
    {
        var meter = meters.Create(MeterName);
        _checks = meter.CreateCounter<int>("etcd_server_healthchecks_total", description: "Health checks run.");

        // These are counters, exported as gauges because etcd's names lack the suffix that the exporter adds to counters.
        meter.CreateObservableGauge("etcd_server_health_success", () => Interlocked.Read(ref _successes), description: "Successful /health checks.");
        meter.CreateObservableGauge("etcd_server_health_failures", () => Interlocked.Read(ref _failures), description: "Failed /health checks.");
        meter.CreateObservableGauge(
            "etcd_server_healthcheck",
            () => _last.Select(entry => new Measurement<int>(entry.Value ? 1 : 0, new("type", entry.Key.Type), new("name", entry.Key.Name))),
            description: "The last result of each health check: 1 for success, 0 for failure.");
    }

    public void Count(bool isWell) => Interlocked.Increment(ref isWell ? ref _successes : ref _failures);

    public void Count(string type, string name, bool isWell)
    {
        _last[(type, name)] = isWell;
        _checks.Add(1, new("type", type), new("name", name), new("status", isWell ? "success" : "error"));
    }
}
