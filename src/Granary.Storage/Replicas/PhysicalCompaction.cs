using System.Diagnostics;
using Granary.Mvcc.Keys;
using Granary.Storage.Binary;
using Granary.Storage.Replicas.Applying;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Stores;

namespace Granary.Storage.Replicas;

/// <summary>
/// Removes the data that a compaction has made unreadable. It walks the events up to the compacted revision in small steps, concurrently with requests,
/// and deletes them with the versions that they superseded. Progress is persisted in the store, in the same batch as the step.
/// </summary>
/// <param name="replica">The replica to compact.</param>
/// <param name="eventsPerStep">The number of events that one step processes.</param>
public sealed class PhysicalCompaction(Replica replica, int eventsPerStep)
{
    // The garbage among the current versions that is left to RocksDB's own compactions, however small the store.
    private const long MinGarbageBytes = 16 << 20;

    private readonly ByteWriter _key = new();

    // The start time of the compaction in progress.
    private long _start;

    // The first event of the next step.
    private EventPosition _position;

    // The content to which the progress belongs.
    private StoreContent _content = replica.Content;

    private CompactionProgress _progress = CompactionProgress.Of(replica.Store);

    /// <summary>The revision up to which everything unreadable is gone; -1 before the first compaction.</summary>
    public long DoneRevision => _progress.DoneRevision;

    public bool IsDone => _content == replica.Content && DoneRevision >= replica.State.CompactedRevision;

    /// <summary>Performs one step; true once nothing is left to do.</summary>
    /// <param name="target">Where to end, if that is before the compacted revision.</param>
    /// <exception cref="StoreFullException">The disk is full. Nothing was removed; the same step can be tried again.</exception>
    public bool Step(long target = long.MaxValue)
    {
        using var view = replica.View(out var content);
        if (content != _content)
        {
            (_progress, _position, _content) = (CompactionProgress.Of(view.Snapshot), default, content);
        }

        target = Math.Min(target, view.CompactedRevision);
        if (DoneRevision >= target)
        {
            return true;
        }

        // An unfinished bulk deletion cannot be compacted, but earlier revisions can. On a full disk, the deletion may be waiting for that space.
        if (view.State.BulkDeletions.Count > 0 && view.State.BulkDeletions[0].Revision <= target)
        {
            target = view.State.BulkDeletions[0].Revision - 1;
            if (DoneRevision >= target)
            {
                return false;
            }
        }

        var stepStart = Stopwatch.GetTimestamp();
        _start = _start == 0 ? stepStart : _start;
        using var batch = replica.Store.CreateBatch();
        var events = new EventWriter(batch);
        StoredEvent? last = null;
        var count = 0;
        var removed = 0;
        var leavesBytes = false;
        foreach (var @event in view.Events(_position, target))
        {
            if (count++ == eventsPerStep)
            {
                break;
            }

            if (@event.HistoryRevision != 0)
            {
                _key.Clear();
                HistoryKey.Write(_key, @event.ChangedKey.Span, @event.HistoryRevision);
                batch.Delete(Family.History, _key.Written);
            }

            if (@event.Revision == target && (@event.HasPrevious || @event.HistoryRevision != 0))
            {
                // The event stays, but the version that it superseded is no longer readable.
                events.Put(@event.Revision, @event.Sub, @event.IsDelete, @event.ChangedKey.Span, @event.PreviousModRevision, []);
            }

            // The previous compaction kept the events of its own revision, and has counted them.
            removed += @event.PreviousModRevision != 0 && @event.Revision > DoneRevision ? 1 : 0;
            leavesBytes = leavesBytes || LeavesBytesToErase(@event);
            last = @event;
        }

        var done = count <= eventsPerStep;
        var position = done ? new EventPosition(target) : EventPosition.After(last!.Value);

        // The events of the compacted revision itself stay: a watch may still start there.
        var end = Math.Min(position.Revision, target);

        // Only the last step covers the earlier ones. RocksDB splits n nested range deletions into n²/2 parts after each new one.
        var start = done ? 0 : _position.Revision;
        if (start < end)
        {
            batch.DeleteRange(Family.Events, StoredEvent.Key(start, 0), StoredEvent.Key(end, 0));
        }

        var progress = new CompactionProgress(done ? target : DoneRevision, leavesBytes ? target : _progress.RemovalRevision);
        if (progress != _progress)
        {
            progress.Store(batch);
        }

        if (!replica.TryWrite(batch, content))
        {
            return false;
        }

        (_position, _progress) = (position, progress);
        replica.Metrics.Compacted.Add(removed);
        replica.Metrics.CompactionStep.Record(Stopwatch.GetElapsedTime(stepStart).TotalMilliseconds);
        if (done)
        {
            replica.Metrics.Compaction.Record(Stopwatch.GetElapsedTime(_start).TotalMilliseconds);
            _start = 0;
        }

        return done && IsDone;
    }

    /// <summary>Returns the freed space to the file system, including that of replaced content.</summary>
    /// <exception cref="IOException">Not all of the space could be reclaimed; the data is unchanged.</exception>
    public void Reclaim()
    {
        var content = _content;
        try
        {
            replica.Reclaim(content.HasPredecessor ? Enum.GetValues<Family>() : [Family.Events, Family.History]);
            if (IsLatestWorthRewriting())
            {
                replica.Reclaim(Family.Latest);
            }
        }
        finally
        {
            content.HasPredecessor = false;
        }
    }

    // The previous compaction has removed the versions that its own revision superseded, but has kept the keys of its deletions.
    private bool LeavesBytesToErase(in StoredEvent @event) =>
        (@event.IsDelete || (@event.PreviousModRevision != 0 && @event.Revision > DoneRevision))
        && !OrleansKeys.IsBookkeeping(@event.ChangedKey.Span);

    // RocksDB finds a replaced large value only when it rewrites the table file that refers to it. Those files can be too small ever to
    // be due. With the history reclaimed, what the files hold beyond the data is such garbage.
    private bool IsLatestWorthRewriting()
    {
        var fileBytes = replica.Store.SizeBytes - replica.Store.UnflushedBytes;
        var garbageBytes = fileBytes - replica.Sizes.InUseBytes(fileBytes);
        if (garbageBytes < MinGarbageBytes)
        {
            return false;
        }

        using var snapshot = replica.Store.Snapshot();
        return garbageBytes > snapshot.Chunks(Family.Latest).Sum(static file => file.Bytes) / 4;
    }
}
