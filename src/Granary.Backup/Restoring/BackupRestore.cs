using Granary.Backup.Histories;
using Granary.Platform;
using Granary.Snapshots;
using Granary.Storage.Copies;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Stores.Rocks;

namespace Granary.Backup.Restoring;

/// <summary>Builds a store with the state of one point: it loads a base, and applies the records after it.</summary>
/// <param name="reader">The backup.</param>
/// <param name="history">The history to restore from.</param>
/// <param name="target">The point.</param>
public sealed class BackupRestore(BackupReader reader, History history, RestoreTarget target)
{
    /// <summary>The amount to add to the restored revision. Earlier revisions are then compacted.</summary>
    public ulong BumpRevision { get; init; }

    /// <summary>How the revision of an application's store is raised; null for a copy that will not serve.</summary>
    public RevisionRaise? Raise { get; init; }

    public bool AuthDisabled { get; init; }

    /// <summary>A sentence to add to an error that names other points.</summary>
    public string? OtherPointCaveat { get; init; }

    /// <summary>Restores the point. If an object is damaged, it starts again without that object, which may succeed from an older base.</summary>
    /// <param name="store">The options of the new store.</param>
    /// <param name="download">The file that holds the base until it is loaded.</param>
    /// <param name="startPhase">Starts a phase with a name and a total, and returns the callback for the amounts done.</param>
    /// <param name="cancellationToken">A token that cancels the restore.</param>
    /// <exception cref="BackupException">The point cannot be restored.</exception>
    public RestoreResult Into(RocksStoreOptions store, string download, Func<string, long, Action<long>> startPhase, CancellationToken cancellationToken)
    {
        for (var damaged = new List<BackupDamagedException>(); ; DeleteStore())
        {
            var plan = RestorePlan.For(history, target, damaged, OtherPointCaveat);
            try
            {
                var (counts, point) = Run(plan, store, download, startPhase, cancellationToken);
                return new RestoreResult(counts, point, [.. Warnings(damaged), .. reader.Warnings()]);
            }
            catch (BackupDamagedException damage)
            {
                damaged.Add(damage);
            }
        }

        void DeleteStore()
        {
            if (Directory.Exists(store.Directory))
            {
                Directory.Delete(store.Directory, recursive: true);
            }
        }
    }

    // The order of a batch's commits and lease changes is not recorded. Its grants are kept, because the kept commits may attach keys to them.
    private static CommitsRecord UpTo(long revision, CommitsRecord batch) => new(
        batch.FirstRevision, [.. batch.Commits.Take((int)(revision - batch.FirstRevision + 1))], [.. batch.LeaseChanges.Where(static change => change.TtlSeconds > 0)]);

    private IEnumerable<string> Warnings(List<BackupDamagedException> damaged)
    {
        var warnings = damaged.Select(static damage => $"{damage.Problem}. The restore has skipped it; `granary backup verify` checks the rest");
        var end = history.Windows[^1].Last;
        return target switch
        {
            { Revision: null, Time: null } => warnings.Concat(MissingObjects.OpenGap(history).Select(static gap => $"the restored point is not the store's newest: {gap}")),
            _ when target.Time > end.Time => warnings.Append($"the backup ends with {end}. If the server had later writes that it has not uploaded, they are missing"),
            _ => warnings,
        };
    }

    private (RestoredCounts Counts, RestorePoint Point) Run(RestorePlan plan, RocksStoreOptions options, string download, Func<string, long, Action<long>> startPhase, CancellationToken cancellationToken)
    {
        using (var file = PrivateFiles.Open(download, new FileStreamOptions { Mode = FileMode.Create, Access = FileAccess.Write, BufferSize = 0 }))
        {
            reader.ReadBase(plan.Base, file, startPhase("fetching the base", plan.Base.Bytes), cancellationToken);
        }

        using var store = new RocksStore(options with { ValueCacheBytes = RollForward.ValueCacheBytes });
        RestoredCounts loaded;
        using (var snapshot = SnapshotFile.Open(download))
        {
            loaded = SnapshotLoad.Run(snapshot, store, bump: 0, authOff: false, startPhase("loading the base", snapshot.SizeBytes), cancellationToken);
        }

        File.Delete(download);
        if (loaded.Revision != plan.Base.Revision)
        {
            throw new BackupDamagedException(plan.Base, $"is damaged: it holds revision {loaded.Revision}");
        }

        using var replay = new RollForward(store, loaded);
        try
        {
            var point = ApplyChanges(plan, replay, startPhase("applying changes", plan.Changes.Sum(static file => file.Bytes)), cancellationToken);
            return (replay.Complete(BumpRevision, AuthDisabled, Raise, cancellationToken), point);
        }
        catch (InvalidOperationException exception)
        {
            // Each object is intact by itself, so it is unknown which one is at fault.
            throw new BackupException($"the change files do not continue {plan.Base.Name}: {exception.Message} Restore an earlier revision");
        }
    }

    private RestorePoint ApplyChanges(RestorePlan plan, RollForward replay, Action<long> progress, CancellationToken cancellationToken)
    {
        var point = new RestorePoint(plan.Base.Index, plan.Base.Revision, plan.Base.Time);
        foreach (var (file, records) in reader.ReadChanges(plan.Changes, cancellationToken))
        {
            var (after, end) = (point.Index, history.EndOf(file));
            progress(file.Bytes);
            foreach (var next in records.Where(next => next.Index > after && next.Index <= end))
            {
                if (target.Includes(next.Revision, next.Time))
                {
                    replay.Add(next.Record, next.Bytes, cancellationToken);
                    point = new RestorePoint(next.Index, next.Revision, next.Time);
                    continue;
                }

                if (target.Revision is not { } revision || revision == point.Revision)
                {
                    return point;
                }

                var batch = next.Record as CommitsRecord ?? throw new BackupException(
                    $"a recovery has skipped revision {revision}: restore revision {point.Revision} or {next.Revision}");
                replay.Add(UpTo(revision, batch), next.Bytes, cancellationToken);
                return new RestorePoint(next.Index, revision, next.Time);
            }
        }

        return point;
    }
}
