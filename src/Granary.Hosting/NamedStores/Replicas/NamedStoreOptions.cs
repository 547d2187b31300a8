using Granary.Mvcc.Policies;
using Granary.Replication.Raft.Wire;
using Granary.Settings;

namespace Granary.Hosting.NamedStores.Replicas;

/// <summary>Derives a named store's settings from its member's and from its row in the catalog.</summary>
internal static class NamedStoreOptions
{
    // The log that is kept in memory for a replica that is down, and the records that wait for the backup.
    private const long MaxBufferBytes = 4 << 20;

    // The fewest that etcd allows. Heartbeats are most of the cost of an idle store.
    private const int HeartbeatsPerElectionTimeout = 5;

    public static ServerOptions Of(ServerOptions member, StoreRow row, string directory) => member with
    {
        Named = new NamedStore(row.Id, row.Name) { QuotaBytes = row.QuotaBytes },
        Engine = Engine.Raft,
        DataDirectory = directory,
        Times = member.Times with { HeartbeatInterval = member.Times.ElectionTimeout / HeartbeatsPerElectionTimeout },
        Raft = new RaftSettings { LogBytes = Math.Min(member.Raft.LogBytes, MaxBufferBytes), ForcesNewCluster = row.IsForced },
        CacheGrowthBytes = member.CacheGrowthBytes / Math.Max(1, member.Stores.MaxStores),
        Backup = member.Backup with
        {
            Url = member.Backup.Url?.OfStore(row.Name),
            BufferBytes = Math.Min(member.Backup.BufferBytes, 2 * MaxBufferBytes),
        },

        // The open replica runs the row's compaction instead, which can change.
        AutoCompaction = new(),

        // A provider's roles would apply to every store.
        Issuers = [],
        InitialRangeSplits = [],
        ListenOrleansUrl = null,
        EnableGrainDashboard = false,
    };

    public static AutoCompactionOptions CompactionOf(StoreRow row) =>
        new() { RetentionPeriod = TimeSpan.FromMilliseconds(row.RetentionMilliseconds), RetentionRevisions = row.RetentionRevisions };
}
