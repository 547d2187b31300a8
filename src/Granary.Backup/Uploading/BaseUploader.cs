using Granary.Backup.Format;
using Granary.Backup.Histories;
using Granary.Backup.Targets;
using Granary.Snapshots;
using Granary.Snapshots.Ordering;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Microsoft.Extensions.Logging;

namespace Granary.Backup.Uploading;

/// <summary>
/// Checks that the leader's change files are reachable from a base, uploads a new base if they are not or one is due, and applies the retention. It decides from a
/// listing, so it also repairs a backup that has lost objects. One thread uses it.
/// </summary>
internal sealed partial class BaseUploader(
    IBackupTarget target, Replica replica, TemporarySpace space, SnapshotMember member, UploadProgress progress, BackupMonitor monitor, TimeProvider time, ILogger logger)
{
    private const string LossReason = "Objects were lost at the location; `granary backup verify` names them.";
    private const string OverflowReason = "Changes were dropped before they could be uploaded; see --backup-buffer-bytes.";

    private static readonly TimeSpan LongestCheckInterval = TimeSpan.FromHours(1);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(10);

    // A deposed leader may still be uploading for a while.
    private static readonly TimeSpan UnfinishedAge = TimeSpan.FromDays(1);

    private readonly BackupOptions _options = monitor.Options;
    private readonly RecordBuffer _records = replica.RecentRecords!;

    // Whether this leader's key alone is known to restore the newest point.
    private bool _isKeyCurrent;

    /// <summary>Lists the backup, and reports to the progress whether its chain is reachable from a base.</summary>
    public Listing Check(CancellationToken cancellationToken)
    {
        // Before the listing, which then includes everything up to this index.
        var uploaded = progress.UploadedIndex;
        var (objects, names) = Catalog.List(target, BackupObject.FolderOf(progress.ClusterId), cancellationToken);

        // A damaged manifest protects nothing, and is deleted. Its leader, if that is still running, writes it again.
        var manifests = names.ToDictionary(static name => name, name => Catalog.ReadManifest(target, name, [], cancellationToken));
        var catalog = new Catalog(progress.ClusterId, objects, [.. manifests.Values.OfType<Manifest>()]);
        var own = catalog.HistoryOf(_records.Terms);
        var cutoff = time.GetUtcNow() - _options.Retention;
        var oldest = Retention.OldestNeededBase(own, cutoff);
        var bases = own.Objects.Where(static one => one.IsBase).SkipWhile(one => oldest is not null && one != oldest).ToList();
        var reach = own.Windows is [.., var newest] ? newest.Last : null;
        var bytesSinceBase = bases is [.., var last] ? own.Objects.Where(one => one.Index > last.Index).Sum(static one => one.Bytes) : 0;
        progress.SetBases(bases, reach, reachesChain: reach?.Index >= uploaded, bytesSinceBase);
        manifests.Remove(Manifest.NameOf(progress.ClusterId, progress.LeaderId));
        return new Listing(catalog, own, reach, bases, manifests, cutoff);
    }

    /// <summary>Uploads a base if one is due, or the chain or a new key needs one. Returns the time until the next check.</summary>
    public TimeSpan UploadIfDue(Listing listing, CancellationToken cancellationToken)
    {
        var newest = listing.Bases.LastOrDefault();
        _isKeyCurrent = _isKeyCurrent || (newest is not null && HasOnlyCurrentKey(listing.Own, newest, cancellationToken));
        if (newest is null || !progress.IsAnchored || progress.HasOutgrownBase || !_isKeyCurrent
            || (UntilDue(newest) <= TimeSpan.Zero && replica.State.AppliedIndex > newest.Index))
        {
            var reach = listing.Reach;
            var hasLoss = listing.Own.ExpectedIndex > (reach?.Index ?? 0);
            newest = Upload(hasLoss, out var closesGap, cancellationToken);
            _isKeyCurrent = true;
            progress.AddTerm(newest);
            progress.SetBases([.. listing.Bases, newest], new RestorePoint(newest.Index, newest.Revision, newest.Time), reachesChain: true, bytesSinceBase: 0);
            progress.ChangesDue.Notify();
            SnapshotMetadata(logger, newest.Revision, newest.Bytes);
            if (closesGap && (reach is not null || hasLoss))
            {
                monitor.Gaps.Add(1);
                LogGap(logger, reach?.ToString() ?? "the start", newest.Revision, hasLoss ? LossReason : OverflowReason);
            }
        }

        var wait = UntilDue(newest) is var untilDue && untilDue > TimeSpan.Zero && untilDue < _options.BaseInterval ? untilDue : _options.BaseInterval;
        return wait < LongestCheckInterval ? wait : LongestCheckInterval;
    }

    /// <summary>Deletes the objects that have expired, the manifests of earlier leaders, and abandoned uploads.</summary>
    public void DeleteExpired(Listing listing, CancellationToken cancellationToken)
    {
        // A predecessor may in fact be the original of this log, and still running. It gets time to show that with an upload.
        var (catalog, own, _, _, manifests, cutoff) = listing;
        var settled = time.GetUtcNow() - (_options.Retention < LongestCheckInterval ? _options.Retention : LongestCheckInterval);
        var isObsolete = manifests.ToLookup(pair => pair.Value is null || Retention.IsSuperseded(pair.Value, own, settled));
        target.Delete(isObsolete[true].Select(static pair => pair.Key), cancellationToken);

        // Term by term, because a term that outlived its successor would look like a history of its own.
        foreach (var term in Retention.Expired(catalog, own, cutoff, isObsolete[false].Select(static pair => pair.Value!)).GroupBy(static one => one.LeaderId))
        {
            target.Delete(term.Select(static one => one.Name), cancellationToken);
        }

        target.RemoveUnfinished(BackupObject.FolderOf(progress.ClusterId), time.GetUtcNow() - UnfinishedAge, cancellationToken);
    }

    private static void WaitUntil(Func<bool> condition, CancellationToken cancellationToken)
    {
        while (!condition())
        {
            cancellationToken.WaitHandle.WaitOne(PollInterval);
            cancellationToken.ThrowIfCancellationRequested();
        }
    }

    [LoggerMessage(3, LogLevel.Information, "The backup has a new base snapshot at revision {Revision}, of {Bytes} bytes.")]
    private static partial void SnapshotMetadata(ILogger logger, long revision, long bytes);

    [LoggerMessage(4, LogLevel.Warning, "The backup has a gap: points after {Last} and before revision {Revision} cannot be restored. {Reason}")]
    private static partial void LogGap(ILogger logger, string last, long revision, string reason);

    // The change files count too: a leader with another key may have stopped before it uploaded its base.
    private bool HasOnlyCurrentKey(History history, BackupObject newest, CancellationToken cancellationToken) =>
        KeySpan.Sample(target, [newest, .. history.Objects.Where(one => history.EndOf(one) > newest.Index)], cancellationToken)
            .TrueForAll(span => span.KeyId == (_options.Key?.Id ?? BackupKey.NoKeyId));

    private TimeSpan UntilDue(BackupObject newest) => newest.Time + _options.BaseInterval - time.GetUtcNow();

    private BackupObject Upload(bool hasLoss, out bool closesGap, CancellationToken cancellationToken)
    {
        // The buffer receives a record before the replica publishes it. An older state would precede the chain.
        var uploaded = progress.UploadedIndex;
        WaitUntil(() => replica.State.AppliedIndex >= uploaded, cancellationToken);
        ThrowIfChangesFail();
        using var export = Gather(out var state, out var taken, cancellationToken);

        // The changes up to the base come first. Otherwise a crash would leave a hole before it that looks like a lost object.
        progress.ChangesDue.Notify();
        WaitUntil(() => progress.UploadedIndex >= state.AppliedIndex || progress.AreChangesFailing, cancellationToken);
        ThrowIfChangesFail();
        closesGap = !progress.IsAnchored;
        var snapshot = new BackupObject
        {
            ClusterId = progress.ClusterId,
            IsBase = true,
            LeaderId = state.LeaderId,
            Parent = progress.ParentOf(state.LeaderId),
            IndexBefore = state.AppliedIndex,
            Index = state.AppliedIndex,
            RevisionBefore = state.Revision,
            Revision = state.Revision,
            Time = taken,
            IsStart = closesGap && !hasLoss,
            IsEncryptedBase = _options.Key is not null,
        };
        var frames = _options.Key is null ? null : new FrameWriter(_options.Key);
        return ObjectUpload.Run(target, monitor, snapshot, export.Layout.SizeBytes, frames, export.WriteTo, cancellationToken);
    }

    private void ThrowIfChangesFail()
    {
        if (progress.AreChangesFailing)
        {
            throw new IOException("the changes before it cannot be uploaded");
        }
    }

    // The view is released before the upload, so a slow target pins nothing in the store.
    private SnapshotExport Gather(out ReplicaState state, out DateTimeOffset taken, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        using var view = replica.SettledView(cancellationToken).AsTask().GetAwaiter().GetResult();
        (state, taken) = (view.State, DateTimeOffset.FromUnixTimeMilliseconds(time.GetUtcNow().ToUnixTimeMilliseconds()));
        return SnapshotExport.Gather(view, member, space, cancellationToken).GetAwaiter().GetResult();
    }

    /// <summary>What a listing has found.</summary>
    /// <param name="Catalog">All histories with the cluster's ID.</param>
    /// <param name="Own">The history of this log.</param>
    /// <param name="Reach">Its newest restorable point; null if it has none.</param>
    /// <param name="Bases">Its bases that the retention keeps, oldest first.</param>
    /// <param name="Manifests">The manifests of other leaders by name; null for a damaged one.</param>
    /// <param name="Cutoff">The oldest time that must stay restorable.</param>
    internal sealed record Listing(
        Catalog Catalog, History Own, RestorePoint? Reach, List<BackupObject> Bases, Dictionary<string, Manifest?> Manifests,
        DateTimeOffset Cutoff);
}
