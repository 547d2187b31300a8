using System.Globalization;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Stores;

/// <summary>Finds the stores and members that are going to run out of space. The methods return null if there is no such risk.</summary>
internal static class QuotaWarnings
{
    // As in the alert GranaryNamedStoreNearQuota.
    private const double NearQuota = 0.8;

    private const double Gibibyte = 1L << 30;

    /// <summary>Warns of a store that is near its quota because nothing compacts it.</summary>
    public static string? OfStore(StoreRow store, ReplicaReport? report)
    {
        if (report is not ({ IsNeverCompacted: true } or { IsMostlyHistory: true }) || store.HasRetention()
            || store.QuotaBytes <= 0 || report.SizeBytes < NearQuota * store.QuotaBytes)
        {
            return null;
        }

        var cause = report.IsNeverCompacted ? "has never been compacted" : "most of that is history";
        return $"it has used over {NearQuota * 100:F0}% of its quota, and {cause}: " +
            $"run `granary store set {store.Name} --auto-compaction-retention 1h`";
    }

    /// <summary>Warns of a member whose disk can fill before its stores reach their quotas. A store without one is not counted.</summary>
    public static string? OfMember(ClusterState state, ulong member, HostReport? report)
    {
        var hosted = state.LiveStores().Where(store => store.ReplicaOn(member) is not null).ToList();
        if (hosted.Count == 0 || report is not { DiskBytes: > 0 })
        {
            return null;
        }

        var quotas = hosted.Select(static store => store.QuotaBytes).Append(report.DefaultQuotaBytes).Sum(static one => Math.Max(0.0, one));
        return quotas <= report.DiskBytes ? null : string.Create(
            CultureInfo.InvariantCulture,
            $"the quotas of its stores add up to {quotas / Gibibyte:F1} GiB, but its disk has {report.DiskBytes / Gibibyte:F1} GiB, " +
            $"and a full disk stops the writes of all: lower their --quota-backend-bytes, enlarge the disk, or move replicas");
    }
}
