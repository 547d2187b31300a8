using System.Diagnostics.Metrics;
using Granary.Hosting.Metrics;
using Granary.Hosting.NamedStores.Replicas;
using Granary.Hosting.NamedStores.Routing;

namespace Granary.Hosting.NamedStores;

/// <summary>The default store's series for this member's replicas of named stores. A store's own endpoint has all its others.</summary>
internal static class NamedStoreMetrics
{
    public static void Observe(IMeterFactory meters, Func<IEnumerable<ReplicaRunner>> runners, StoreRouter router)
    {
        var meter = meters.Create(ServerInstruments.MeterName);
        Gauge("open", "1 if this member's replica is open, otherwise 0.", static runner => runner.Storage is null ? 0 : 1);
        Gauge("has_leader", "1 if the replica has a leader, otherwise 0.",
            static runner => runner.Storage is { Leadership.IsLeaderAlive: true } ? 1 : 0);
        Gauge("is_leader", "1 if the replica is the leader, otherwise 0.",
            static runner => runner.Storage is { Log.IsLeading: true } ? 1 : 0);
        Gauge("term", "The replica's Raft term.", static runner => runner.Storage?.Replica.State.Term);
        Gauge("revision", "The replica's revision.", static runner => runner.Storage?.Replica.State.Revision);
        Gauge("alarms", "The store's active alarms.", static runner => runner.Storage?.Replica.State.Alarms.Count);
        Gauge("size_bytes", "Size of the data and its history, which counts toward the quota.", static runner => runner.SizeBytes);
        Gauge("quota_bytes", "The store's quota; negative for none.", static runner => runner.Row.QuotaBytes);
        Gauge("backup_lag_seconds", "Age of the oldest change that the store's backup cannot restore yet.",
            static runner => (long?)runner.BackupLag?.TotalSeconds);
        meter.CreateObservableGauge(
            "granary.connections.relayed", () => router.RelayedCount, description: "Client connections relayed to another member.");

        void Gauge(string name, string description, Func<ReplicaRunner, long?> read) => meter.CreateObservableGauge(
            SeriesLimits.NamedStorePrefix + name,
            () =>
                from runner in runners()
                let value = read(runner)
                where value is not null
                select new Measurement<long>(value.Value, new KeyValuePair<string, object?>("store", runner.Row.Name)),
            description: description);
    }
}
