using Granary.Mvcc.Policies;
using Granary.Replication.Raft.Wire;
using Granary.Settings;

namespace Granary.Hosting.NamedStores.Replicas;

/// <summary>Derives a named store's settings from its member's and from its row in the catalog.</summary>
internal static class NamedStoreOptions
{
    // The fewest that etcd allows. Heartbeats are most of the cost of an idle store.
    private const int HeartbeatsPerElectionTimeout = 5;

    public static ServerOptions Of(ServerOptions member, StoreRow row, string directory) => member with
    {
        Named = new NamedStore(row.Id, row.Name) { QuotaBytes = row.QuotaBytes },
        Engine = Engine.Raft,
        DataDirectory = directory,
        Times = member.Times with
        {
            HeartbeatInterval = member.Stores.HeartbeatInterval ?? member.Times.ElectionTimeout / HeartbeatsPerElectionTimeout,
        },
        Raft = new RaftSettings
        {
            LogBytes = member.Stores.LogBytes ?? Math.Min(member.Raft.LogBytes, StoreHostingOptions.DefaultLogBytes),
            ForcesNewCluster = row.IsForced,
        },
        CacheGrowthBytes = member.CacheGrowthBytes / Math.Max(1, member.Stores.MaxStores),
        Backup = member.Backup with
        {
            Url = member.Backup.Url?.OfStore(row.Name),
            BufferBytes = member.Stores.BackupBufferBytes
                ?? Math.Min(member.Backup.BufferBytes, StoreHostingOptions.DefaultBackupBufferBytes),
        },

        // The open replica runs the row's compaction instead, which can change.
        AutoCompaction = new(),

        // A provider's roles would apply to every store. StoreHostingOptions.AdvisoriesFor warns of a flag that is left out here.
        Issuers = [],
        InitialRangeSplits = [],
        ListenOrleansUrl = null,
        EnableGrainDashboard = false,
    };

    public static AutoCompactionOptions CompactionOf(StoreRow row) =>
        new() { RetentionPeriod = TimeSpan.FromMilliseconds(row.RetentionMilliseconds), RetentionRevisions = row.RetentionRevisions };
}
