using System.Diagnostics.Metrics;
using System.Globalization;
using Granary.Api;
using Granary.Api.Routing;
using Granary.Api.Routing.Writes;
using Granary.Api.Usage;
using Granary.Grains.KeyRanges;
using Granary.Grains.Maintenance;
using Granary.Grains.Watches;
using Granary.Hosting.Listening;
using Granary.Mvcc.Policies;
using Granary.Protos;
using Granary.Replication.Commits;
using Granary.Replication.Roles;
using Granary.Settings;
using Granary.Storage.Replicas;

namespace Granary.Hosting.Metrics;

/// <summary>The observable metrics of a server's store and state, under etcd's names where etcd has one.</summary>
internal sealed class ServerInstruments
{
    public const string MeterName = "Granary.Server";

    private readonly Replica _replica;
    private readonly Meter _meter;
    private readonly HashSet<(ulong Member, AlarmType Type)> _seenAlarms = [];

    public ServerInstruments(
        Replica replica,
        ICommitLog log,
        ILeadership leadership,
        ReadBarrier barrier,
        ExactlyOnceWrites writes,
        WatchStreams watches,
        CompactionWorker compaction,
        HistoryCoverage history,
        TrafficCounter traffic,
        ConnectionLimit connections,
        ResponseBudget responses,
        ClusterQuota quota,
        ServerOptions options,
        TimeProvider time,
        IMeterFactory meters)
    {
        _replica = replica;
        _meter = meters.Create(MeterName);
        AddStore(replica, new CachedStatistics(() => replica.Store.Statistics, time));
        AddServer(log, leadership, barrier, quota);

        Gauge("etcd_debugging_mvcc_current_revision", "The store's revision.", () => replica.State.Revision);
        Gauge("etcd_debugging_mvcc_compact_revision", "The compacted revision.", () => replica.State.CompactedRevision);
        Gauge("etcd_debugging_mvcc_db_compaction_last", "Time of the last compaction, in seconds since the Unix epoch.", () => compaction.LastDone);
        Gauge("etcd_debugging_mvcc_pending_events_total", "Watch responses waiting to be sent.", () => watches.WaitingResponses);
        Gauge("etcd_debugging_auth_revision", "The revision of users and roles.", () => (long)replica.State.Auth.Revision);
        Gauge(
            "granary.watch.lag",
            "Revisions that are applied and that the watch hub has not delivered yet.",
            () => watches.DeliveredRevision is var delivered and > 0 ? Math.Max(0, replica.State.Revision - delivered) : 0);

        AutoCompactionOptions Kept() => options.Named?.AutoCompaction ?? options.AutoCompaction;
        Gauge("granary.compaction.retention.seconds", "Automatic compaction's period.", () => (long)Kept().RetentionPeriod.TotalSeconds);
        Gauge("granary.compaction.retention.revisions", "Revisions that automatic compaction keeps.", () => Kept().RetentionRevisions);
        Gauge("granary.history.seconds", "The least time that the history covers.", () => (long)history.Covered.TotalSeconds);

        Counter("granary.writes.rebuilt", "Writes whose response was lost, and was rebuilt from the log.", () => writes.RebuiltCount);
        Counter("granary.writes.fenced", "Writes that were fenced at their leader, and sent again.", () => writes.FencedCount);

        Gauge("granary.answers.memory.bytes", "Memory reserved by large responses, from when they are read until they are sent.", () => responses.Bytes);
        Counter("granary.answers.large", "Large responses served.", () => responses.LargeCount);
        Gauge("granary.answers.waiting", "Large responses waiting for memory.", () => responses.WaitingCount);

        Counter("etcd_network_client_grpc_received_bytes_total", "Bytes received on client connections.", () => traffic.ReceivedBytes);
        Counter("etcd_network_client_grpc_sent_bytes_total", "Bytes sent on client connections.", () => traffic.SentBytes);
        Gauge("granary.connections", "Open client connections.", () => connections.Open);
        Counter("granary.connections.refused", "Client connections closed because of the connection limit.", () => connections.Refused);
    }

    private void AddStore(Replica replica, CachedStatistics statistics)
    {
        Gauge("etcd_mvcc_db_total_size_in_bytes", "Size of the store, in bytes.", () => statistics.Value.SizeBytes);
        Gauge("etcd_mvcc_db_total_size_in_use_in_bytes", "Size of the data and its history, which counts toward the quota, in bytes.",
            () => replica.Sizes.InUseBytes(statistics.Value.SizeBytes));
        Gauge("etcd_mvcc_db_open_read_transactions", "Replica views held open by readers.", () => Math.Max(0, replica.OpenViewCount - 1));
        Gauge("granary.replica.views.open", "Open replica views, including the current one.", () => replica.OpenViewCount);
        Gauge("etcd_debugging_mvcc_keys_total", "Estimated number of keys.", () => statistics.Value.KeysCount);
        Gauge("granary.store.memtable.bytes", "Bytes in memtables that are not yet flushed to disk.", () => statistics.Value.MemtableBytes);
        Gauge("granary.store.cache.bytes", "Bytes in RocksDB's block cache.", () => statistics.Value.BlockCacheBytes);
        Gauge("granary.store.compaction.pending.bytes", "Estimated bytes that pending RocksDB compactions must rewrite.",
            () => statistics.Value.PendingCompactionBytes);
        Gauge("granary.store.compactions.running", "RocksDB compactions in progress.", () => statistics.Value.RunningCompactionsCount);
        Counter("granary.store.blob.collections", "Steps that have rewritten blob files to release their garbage.",
            () => statistics.Value.BlobCollectionsCount);
        Gauge("granary.store.flushes.running", "Memtable flushes in progress.", () => statistics.Value.RunningFlushesCount);
        Gauge("granary.store.snapshots", "Open RocksDB snapshots. Views between two drains of the write buffer share one.", () => statistics.Value.SnapshotsCount);
    }

    private void AddServer(ICommitLog log, ILeadership leadership, ReadBarrier barrier, ClusterQuota quota)
    {
        Gauge("etcd_server_has_leader", "1 if the cluster has a leader, otherwise 0.", () => leadership.IsLeaderAlive ? 1 : 0);
        Gauge("etcd_server_is_leader", "1 if this member is the leader, otherwise 0.", () => log.IsLeading ? 1 : 0);
        Gauge("etcd_server_is_learner", "1 if this member is a learner, otherwise 0.", () => leadership.IsLearner ? 1 : 0);
        Gauge("etcd_server_quota_backend_bytes", "The storage quota, in bytes.", () => quota.ReportedBytes);
        Gauge("etcd_server_snapshot_apply_in_progress_total", "Snapshots from other members being applied. Always 0.", static () => 0);
        Gauge("granary.log.writable", "1 if the log accepts writes; 0 if it has failed, is unreachable or is short of disk space.",
            () => leadership.IsLeaderAlive && log.NoSpaceReason is null ? 1 : 0);
        Gauge("granary.alarms", "Active alarms.", () => _replica.State.Alarms.Count);

        _meter.CreateObservableGauge("etcd_debugging_server_alarms", Alarms, description: "1 for each active alarm of each member.");

        // Every term begins with a leader.
        long? firstTerm = null;
        Counter("etcd_server_leader_changes_seen_total", "Leader terms seen since this server started.", () => _replica.State.Term - (firstTerm ??= _replica.State.Term) + 1);
        Counter("etcd_server_proposals_committed_total", "Log records committed.", () => _replica.State.AppliedIndex);
        Counter("etcd_server_proposals_applied_total", "Log records applied.", () => _replica.State.AppliedIndex);

        Counter("etcd_server_slow_read_indexes_total", "Slow read barriers of linearizable reads.", () => barrier.SlowCount);
        Counter("etcd_server_read_indexes_failed_total", "Failed read barriers of linearizable reads.", () => barrier.FailedCount);
        Counter("etcd_server_heartbeat_send_failures_total", "Heartbeats that could not be sent. Always 0.", static () => 0);

        One("etcd_server_version", "server_version", () => ProductVersion.Etcd);
        One("etcd_server_go_version", "server_go_version", static () => $"dotnet{Environment.Version}");
        One("etcd_cluster_version", "cluster_version", static () => ProductVersion.EtcdCluster[..ProductVersion.EtcdCluster.LastIndexOf('.')]);
        One("etcd_server_id", "server_id", () => leadership.MemberId.ToString("x", CultureInfo.InvariantCulture));
        One("granary.info", "version", static () => ProductVersion.Granary);
    }

    // An alarm that was disarmed reports 0, as in etcd.
    private List<Measurement<long>> Alarms()
    {
        var active = _replica.State.Alarms.Select(static alarm => (alarm.MemberID, alarm.Alarm)).ToHashSet();
        lock (_seenAlarms)
        {
            _seenAlarms.UnionWith(active);
            return [.. _seenAlarms.Select(alarm => new Measurement<long>(
                active.Contains(alarm) ? 1 : 0, new("server_id", alarm.Member.ToString("x", CultureInfo.InvariantCulture)), new("alarm_type", alarm.Type.ToString().ToUpperInvariant())))];
        }
    }

    private void Gauge(string name, string description, Func<long> value) => _meter.CreateObservableGauge(name, value, description: description);

    private void Counter(string name, string description, Func<long> value) => _meter.CreateObservableCounter(name, value, description: description);

    /// <summary>Creates an info metric: its value is always 1, and its label carries the information.</summary>
    private void One(string name, string label, Func<string> value) => _meter.CreateObservableGauge(
        name, () => new Measurement<long>(1, new KeyValuePair<string, object?>(label, value())), description: "Always 1; the label carries the value.");
}
