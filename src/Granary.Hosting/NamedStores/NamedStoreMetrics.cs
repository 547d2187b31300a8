using System.Diagnostics.Metrics;
using Granary.Hosting.Metrics;
using Granary.Hosting.NamedStores.Replicas;
using Granary.Hosting.NamedStores.Routing;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Stores;
using Granary.Replication.Raft.Wire;

namespace Granary.Hosting.NamedStores;

/// <summary>The default store's series about named stores. A store's own endpoint has all its others.</summary>
internal static class NamedStoreMetrics
{
    /// <summary>Adds the series that every member has for every store, so that one without a running replica has them too.</summary>
    public static void ObserveHealth(IMeterFactory meters, StoreMonitor monitor, StoreCatalog catalog)
    {
        var meter = meters.Create(ServerInstruments.MeterName);
        Gauge("state", "0 creating, 1 ready, 2 moving, 3 degraded, 4 unavailable.", static health => (long)health.State);
        Gauge("reason", "Why the store is not ready, as in StoreCondition; 0 if it is.", static health => (long)health.Condition.Reason);
        Gauge("serving_replicas", "The store's replicas that serve.", static health => health.Condition.ServingReplicas);
        Gauge("wanted_replicas", "The replicas that the store should have.", static health => health.Store.WantedReplicas);
        Gauge("critical_zones", "Zones whose loss alone would stop the store.", static health => health.Condition.CriticalZones.Count);
        meter.CreateObservableGauge(
            SeriesLimits.NamedStorePrefix + "host_zones", () => CountZones(catalog.State), description: "Zones that can host stores.");

        void Gauge(string name, string description, Func<StoreHealth, long> read) => meter.CreateObservableGauge(
            SeriesLimits.NamedStorePrefix + name,
            () => monitor.Stores.Select(health => Of(health.Store, read(health))),
            description: description);
    }

    /// <summary>Adds the series of this member's replicas.</summary>
    public static void ObserveReplicas(IMeterFactory meters, Func<IEnumerable<ReplicaRunner>> runners, StoreRouter router)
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
        Counter("requests", "Calls, and messages that clients have sent on streams.", static traffic => traffic.Calls.Requests);
        Counter("written_bytes", "Size of the successful requests that store data.", static traffic => traffic.Calls.WrittenBytes);
        Counter("sent_bytes", "Bytes sent to clients.", static traffic => traffic.SentBytes);
        Counter("delayed", "Calls and messages that the store's rates have delayed.", static traffic => traffic.Calls.Delayed);
        Counter("rejected", "Calls that the store's rates have rejected.", static traffic => traffic.Calls.Rejected);
        meter.CreateObservableGauge(
            "granary.connections.relayed", () => router.Relays.Count, description: "Client connections relayed to another member.");

        void Gauge(string name, string description, Func<ReplicaRunner, long?> read) =>
            meter.CreateObservableGauge(SeriesLimits.NamedStorePrefix + name, () => Measure(read), description: description);

        void Counter(string name, string description, Func<ReplicaTraffic, long> read) => meter.CreateObservableCounter(
            $"{SeriesLimits.NamedStorePrefix}{name}_total",
            () => Measure(runner => runner.Traffic is { } traffic ? read(traffic) : null),
            description: description);

        IEnumerable<Measurement<long>> Measure(Func<ReplicaRunner, long?> read) =>
            from runner in runners()
            let value = read(runner)
            where value is not null
            select Of(runner.Row, value.Value);
    }

    private static Measurement<long> Of(StoreRow store, long value) => new(value, new KeyValuePair<string, object?>("store", store.Name));

    private static int CountZones(ClusterState state) => state.Members.Where(static member => member.Hosting is { MaxStores: > 0 })
        .Select(member => state.ZoneOf(member.Id)).Except([""]).Count();
}
