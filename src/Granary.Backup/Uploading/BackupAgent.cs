using Granary.Backup.Format;
using Granary.Backup.Targets;
using Granary.Platform;
using Granary.Replication.Roles;
using Granary.Snapshots;
using Granary.Snapshots.Ordering;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Microsoft.Extensions.Logging;

namespace Granary.Backup.Uploading;

/// <summary>Runs a member's part of the backup: the leader uploads, and a follower reads the leader's manifest.</summary>
/// <remarks>
/// <list type="number">
/// <item>Every member buffers the records that it applies until the backup has them, so a new leader can continue without a gap.</item>
/// <item>Only committed records are uploaded, and no object but a leader's own manifest is ever replaced. A deposed leader that is still uploading therefore
/// adds only duplicates, and no lock or conditional write is needed.</item>
/// <item>No write waits for the target. The work runs on threads of its own, because it blocks on the target.</item>
/// </list>
/// </remarks>
public sealed partial class BackupAgent(
    Replica replica, ILeadership leadership, TemporarySpace space, SnapshotMember member, BackupMonitor monitor, TimeProvider time, ILogger<BackupAgent> logger)
{
    /// <summary>How long a leader that stops or is deposed continues to upload its last records.</summary>
    public static readonly TimeSpan FinalUploadTimeout = TimeSpan.FromSeconds(3);

    private const string ListObjects = "list its objects";
    private const string WriteManifest = "write its manifest";
    private const int PausePerBaseTime = 9;

    private static readonly TimeSpan RolePollInterval = TimeSpan.FromMilliseconds(200);

    // Each attempt reads the whole store.
    private static readonly Backoff BaseRetries = new(TimeSpan.FromSeconds(1), TimeSpan.FromMinutes(5));

    private readonly RecordBuffer _records = replica.RecentRecords!;
    private readonly Retries _retries = new(monitor, time, logger);

    // Half of the interval is left for the upload itself.
    private readonly TimeSpan _period = monitor.Options.Interval / 2;

    /// <summary>Runs until the token is canceled, and then uploads the last records.</summary>
    public Task Run(CancellationToken stopping) => OnOwnThread(() =>
    {
        LogStarted(logger, monitor.Options.Url!, monitor.Options.Key is null ? "without encryption" : $"encrypted with the key {monitor.Options.Key.Id:x16}");
        using var target = monitor.Options.Url!.Open();
        do
        {
            var leader = leadership.Leader;
            using var term = CancellationTokenSource.CreateLinkedTokenSource(stopping, leader.TermEnded);
            if (leader.Id != 0 && !leader.TermEnded.IsCancellationRequested)
            {
                monitor.ClearErrors();
                UntilCanceled(
                    leader.IsLocal ? () => RunAsLeader(target, leader, term.Token) : () => RunAsFollower(target, leader, term.Token));
            }
        }
        while (!stopping.WaitHandle.WaitOne(RolePollInterval));
    });

    private static Task OnOwnThread(Action work) => Task.Factory.StartNew(work, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    private static void UntilCanceled(Action work)
    {
        try
        {
            work();
        }
        catch (OperationCanceledException)
        {
            // The term is over, or the server is stopping.
        }
    }

    [LoggerMessage(5, LogLevel.Information, "Backing up to {Url}, {Encryption}.")]
    private static partial void LogStarted(ILogger logger, BackupUrl url, string encryption);

    private void RunAsFollower(IBackupTarget target, Leader leader, CancellationToken cancellationToken)
    {
        while (ReferenceEquals(leader, leadership.Leader))
        {
            _retries.Try("read the leader's manifest", ReadManifest, cancellationToken);
            cancellationToken.WaitHandle.WaitOne(_period / 2);
        }

        void ReadManifest()
        {
            if (Manifest.Read(target, Manifest.NameOf(replica.State.ClusterId, leader.Id), cancellationToken) is { } manifest)
            {
                monitor.Confirm(manifest.Newest);
                _records.Release(manifest.Newest.Index);
            }
        }
    }

    private void RunAsLeader(IBackupTarget target, Leader leader, CancellationToken cancellationToken)
    {
        // Uploads of changes outlast the term by a moment, so that a clean stop loses nothing.
        using var uploading = new CancellationTokenSource();
        using var registration = cancellationToken.Register(() => uploading.CancelAfter(FinalUploadTimeout));
        var progress = new UploadProgress(replica.State.ClusterId, leader.Id, target, _records, monitor);
        var changes = new ChangeUploader(target, _records, progress, monitor);
        _retries.Run(ListObjects, () => changes.Resume(uploading.Token), uploading.Token);

        var dueBytes = Math.Min(ChangeUploader.FileBytes, monitor.Options.BufferBytes / 4);
        _records.OnGrown = bytes => (bytes > dueBytes ? progress.ChangesDue : null)?.Notify();
        var bases = OnOwnThread(() => UntilCanceled(() => UploadBases(target, progress, cancellationToken)));
        try
        {
            UploadChanges(changes, progress, cancellationToken, uploading.Token);
        }
        finally
        {
            _records.OnGrown = null;
            bases.GetAwaiter().GetResult();
        }
    }

    private void UploadChanges(ChangeUploader changes, UploadProgress progress, CancellationToken term, CancellationToken cancellationToken)
    {
        var published = time.GetTimestamp();
        for (var isLast = false; !isLast;)
        {
            var start = time.GetTimestamp();
            isLast = term.IsCancellationRequested;
            _retries.Run("upload changes", UploadPending, cancellationToken);
            if (isLast || time.GetElapsedTime(published) > _period / 2)
            {
                published = time.GetTimestamp();
                _retries.Try(WriteManifest, () => progress.Publish(cancellationToken), cancellationToken);
            }

            UntilCanceled(() => progress.ChangesDue.Wait(_period - time.GetElapsedTime(start), term));
        }

        void UploadPending()
        {
            try
            {
                changes.UploadPending(cancellationToken);
            }
            catch
            {
                progress.AreChangesFailing = true;
                throw;
            }

            if (progress.AreChangesFailing)
            {
                // The location may have lost objects during the outage.
                progress.AreChangesFailing = false;
                progress.BaseDue.Notify();
            }
        }
    }

    private void UploadBases(IBackupTarget target, UploadProgress progress, CancellationToken cancellationToken)
    {
        var bases = new BaseUploader(target, replica, space, member with { Id = leadership.MemberId }, progress, monitor, time, logger);
        for (var (nextCheck, failures) = (TimeSpan.Zero, 0); ;)
        {
            progress.BaseDue.Wait(nextCheck, cancellationToken);
            BaseUploader.Listing listing = null!;
            _retries.Run(ListObjects, () => listing = bases.Check(cancellationToken), cancellationToken);

            // The manifest comes first, so that it names no deleted base. The retention runs even if that fails, and before the upload, because the target may be full.
            _retries.Try(WriteManifest, () => progress.Publish(cancellationToken), cancellationToken);
            _retries.Try("delete expired objects", () => bases.DeleteExpired(listing, cancellationToken), cancellationToken);
            var (start, pause) = (time.GetTimestamp(), TimeSpan.Zero);
            if (progress.AreChangesFailing)
            {
                nextCheck = BaseRetries.Longest;
            }
            else if (_retries.Try("upload a base snapshot", () => nextCheck = bases.UploadIfDue(listing, cancellationToken), cancellationToken))
            {
                // If the target is too slow for the writes, every base is followed by another gap. The pause keeps the store from being read continuously.
                (pause, failures) = (progress.IsAnchored ? TimeSpan.Zero : PausePerBaseTime * time.GetElapsedTime(start), 0);
            }
            else
            {
                (nextCheck, pause) = (TimeSpan.Zero, BaseRetries.After(++failures));
            }

            cancellationToken.WaitHandle.WaitOne(pause);
        }
    }
}
