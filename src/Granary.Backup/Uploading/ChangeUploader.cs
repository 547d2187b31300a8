using Granary.Backup.Format;
using Granary.Backup.Targets;
using Granary.Storage.Binary;
using Granary.Storage.Replicas.Records;

namespace Granary.Backup.Uploading;

/// <summary>Uploads a leader's buffered records as change files, starting where the backup ends. One thread uses it.</summary>
internal sealed class ChangeUploader(IBackupTarget target, RecordBuffer records, UploadProgress progress, BackupMonitor monitor)
{
    /// <summary>The size of a full change file before compression.</summary>
    public const int FileBytes = 3 << 20;

    private readonly FrameWriter _frames = new(monitor.Options.Key);
    private readonly ByteWriter _content = new();

    /// <summary>Finds the newest record of this log that the backup has, and continues after it.</summary>
    public void Resume(CancellationToken cancellationToken)
    {
        // After a failover, the last files are enough. A full listing could take longer than the backup's interval.
        var recent = target.List(BackupObject.ChangesOf(progress.ClusterId), BackupObject.ChangesUpTo(progress.ClusterId, records.DroppedIndex), cancellationToken);
        progress.StartChain(
            NewestIndexIn(recent) ?? NewestIndexIn(target.List(BackupObject.FolderOf(progress.ClusterId), after: "", cancellationToken)) ?? records.LastIndex);
    }

    /// <summary>Uploads the records that have been applied so far. If the next one has been dropped, it starts a new chain, which needs a new base.</summary>
    public void UploadPending(CancellationToken cancellationToken)
    {
        for (var last = records.LastIndex; progress.UploadedIndex is var uploaded && uploaded < last;)
        {
            _content.Clear();
            if (records.Read(uploaded, _content, FileBytes) is { } run)
            {
                progress.AddChanges(Upload(run, cancellationToken));
            }
            else
            {
                progress.StartChain(records.LastIndex);
            }
        }

        if (progress.HasOutgrownBase)
        {
            progress.BaseDue.Notify();
        }
    }

    // An object counts only as far as this log has followed its term: another log may have continued that term.
    private long? NewestIndexIn(IEnumerable<(string Name, long Bytes)> listing)
    {
        var termEnds = records.Terms.DistinctBy(static term => term.LeaderId).ToDictionary(static term => term.LeaderId, static term => term.Index);
        long? newest = null;
        foreach (var one in listing.Select(static listed => BackupObject.Parse(listed.Name)))
        {
            if (one is not null && termEnds.TryGetValue(one.LeaderId, out var end) && one.IndexBefore <= end)
            {
                progress.AddTerm(one);
                newest = Math.Max(newest ?? 0, Math.Min(one.Index, end));
            }
        }

        return newest;
    }

    private BackupObject Upload(RecordRun run, CancellationToken cancellationToken)
    {
        var file = new BackupObject
        {
            ClusterId = progress.ClusterId,
            IsBase = false,
            LeaderId = run.LeaderId,
            Parent = progress.ParentOf(run.LeaderId),
            IndexBefore = run.FirstIndex - 1,
            Index = run.LastIndex,
            RevisionBefore = run.RevisionBefore,
            Revision = run.Revision,
            Time = run.Time,
        };
        return ObjectUpload.Run(target, monitor, file, _content.Written.Length, _frames, write => write(_content.WrittenMemory), cancellationToken);
    }
}
