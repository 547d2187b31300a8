using Granary.Backup.Format;
using Granary.Storage.Replicas.Records;

namespace Granary.Backup.Histories;

/// <summary>Decides which objects no point in the retention period needs.</summary>
public static class Retention
{
    /// <summary>Returns the objects of a cluster's own history that it may delete, oldest first. An object that it shares with a fork stays while the fork needs it.</summary>
    /// <param name="catalog">All histories with the cluster's ID.</param>
    /// <param name="own">The cluster's own history.</param>
    /// <param name="cutoff">The oldest time that must stay restorable.</param>
    /// <param name="others">The manifests of other leaders that may still be running, perhaps with a longer retention.</param>
    public static List<BackupObject> Expired(Catalog catalog, History own, DateTimeOffset cutoff, IEnumerable<Manifest> others)
    {
        var kept = catalog.Histories.Append(own).Select(history => (History: history, Base: OldestNeededBase(history, cutoff)))
            .Concat(others.Select(manifest => (History: catalog.HistoryOf([new LogPosition(manifest.Newest.LeaderId, manifest.Newest.Index)]), Base: (BackupObject?)manifest.Bases[0])))
            .ToList();
        return [.. own.Objects.Where(one => kept.TrueForAll(keep => !keep.History.Contains(one) || (keep.Base is { } oldest && IsBefore(one, oldest))))];
    }

    /// <summary>Whether a manifest is that of a predecessor, whose term this history took over before a time and which has written nothing since.</summary>
    public static bool IsSuperseded(Manifest manifest, History own, DateTimeOffset before) =>
        own.Manifests.Contains(manifest) && own.Objects.Any(one => one.Index > manifest.Newest.Index && one.LeaderId != manifest.Newest.LeaderId && one.Time < before);

    /// <summary>The base from which the cutoff is restored; null if all bases are newer.</summary>
    public static BackupObject? OldestNeededBase(History history, DateTimeOffset cutoff) =>
        history.Objects.Where(static one => one.IsBase).TakeWhile(one => one.Time <= cutoff).LastOrDefault();

    private static bool IsBefore(BackupObject one, BackupObject oldest) => one.Index < oldest.Index || (one.Index == oldest.Index && (!one.IsBase || one.Time < oldest.Time));
}
