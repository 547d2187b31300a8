using Google.Protobuf;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Binary;
using Granary.Storage.Replicas.Deletions;
using Granary.Storage.Replicas.Views;

namespace Granary.Storage.Replicas.Applying;

/// <summary>
/// Removes the keys of bulk deletions from the store in steps, oldest deletion first. Only the applying thread uses it.
/// </summary>
/// <remarks>
/// A bulk deletion is visible as soon as it commits; <see cref="DeferredBulkDeletion"/> explains how. Two invariants make its cleanup
/// invisible to readers. A hidden version is never overwritten: it moves to history before its key is created again. And a step stores the
/// deletion's progress in the same batch as its changes, so the cleanup resumes after a crash and writes each event once.
/// </remarks>
internal sealed class DeletionCleanup(StagedState staged, VersionWriter versions, HistoryPin pin)
{
    /// <summary>The default limit on the keys of one step, which is written as one batch.</summary>
    public const int ChangesPerStep = 512;

    private const int BytesPerStep = 1 << 20;

    // Keys that are written again before their turn are tracked in memory. While a deletion has more than MaxMoved of them, StepsToCatchUp steps run between
    // two groups instead of one.
    private const int MaxMoved = 1 << 16;
    private const int StepsToCatchUp = 8;

    private readonly ByteWriter _scratch = new();

    /// <summary>The number of unfinished deletions, including unpublished ones.</summary>
    public int Count => Deletions.Count;

    /// <summary>The number of steps to run between two groups of commits.</summary>
    public int StepsPerGroup => Deletions.Any(static deletion => deletion.Moved.Count > MaxMoved) ? StepsToCatchUp : 1;

    private IReadOnlyList<DeferredBulkDeletion> Deletions
    {
        get => staged.State.BulkDeletions;
        set => staged.State = staged.State with { BulkDeletions = value };
    }

    /// <summary>Whether the next step keeps the deleted versions. It does unless they are compacted and no reader pins them.</summary>
    public bool WritesHistory()
    {
        var revision = Deletions[0].Revision;
        return revision > staged.State.CompactedRevision || !pin.TryRemove(revision);
    }

    /// <summary>Stages the marker of a bulk deletion, and leaves its keys to <see cref="Step"/>.</summary>
    public void Add(BulkDeletion bulk, long revision, int sub)
    {
        var deletion = new DeferredBulkDeletion(revision, sub, bulk);
        deletion.Store(staged.Batch, _scratch);
        Deletions = [.. Deletions, deletion];

        // The revision cannot distinguish this commit's puts before the deletion from those after it, so move the earlier ones now.
        foreach (var keyValue in versions.StagedAt(revision))
        {
            if (bulk.Covers(keyValue.Key, keyValue.Lease))
            {
                MoveAhead(Count - 1, keyValue);
            }
        }
    }

    /// <summary>Moves the hidden version of a key that is about to be created, if there is one.</summary>
    /// <exception cref="InvalidOperationException">The key has a version that no deletion hides.</exception>
    public void BeforeCreate(ByteString key, long revision)
    {
        if (versions.FindNewest(key) is not { } hidden)
        {
            return;
        }

        var position = DeferredBulkDeletion.Find(Deletions, key.Span, hidden.ModRevision, hidden.Lease);
        if (position < 0)
        {
            throw new InvalidOperationException($"Revision {revision} creates a key that has existed since revision {hidden.ModRevision}.");
        }

        MoveAhead(position, hidden);
    }

    /// <summary>Stages the removal of the oldest deletion's next keys.</summary>
    /// <param name="view">The published view. Nothing may be staged, because the step reads only this view.</param>
    /// <param name="maxChanges">The maximum number of keys.</param>
    public void Step(ReplicaView view, int maxChanges)
    {
        staged.BeginChange();
        var deletion = Deletions[0];
        var writesHistory = WritesHistory();
        using var cursor = deletion.Remaining(view.Snapshot, Deletions);
        var moved = deletion.Moved;
        var sub = deletion.NextSub;
        var bytes = 0L;
        for (var i = 0; i < maxChanges && bytes < BytesPerStep; i++)
        {
            if (!cursor.MoveNext())
            {
                Finish(deletion, sub);
                staged.EndChange();
                return;
            }

            if (cursor.IsMoved)
            {
                moved = moved.Remove(cursor.Key);
            }

            bytes += versions.WriteBulkDelete(cursor, view, deletion.Revision, sub++, writesHistory);
        }

        deletion = deletion with { Position = KeyRange.Successor(cursor.Key), NextSub = sub, Moved = moved };
        deletion.Store(staged.Batch, _scratch);
        Deletions = [deletion, .. Deletions.Skip(1)];
        staged.EndChange();
    }

    private void Finish(DeferredBulkDeletion deletion, int endSub)
    {
        if (endSub != deletion.EndSub)
        {
            throw new InvalidOperationException(
                $"The bulk deletion at revision {deletion.Revision} should delete {deletion.Deletion.Count} keys, but the replica had {endSub - deletion.FirstSub}.");
        }

        deletion.Forget(staged.Batch);
        Deletions = [.. Deletions.Skip(1)];
    }

    /// <summary>Moves a version that a deletion covers to history before its turn, and records that, so that its event keeps its position.</summary>
    private void MoveAhead(int position, KeyValue keyValue)
    {
        var deletion = Deletions[position];
        versions.MoveToHistory(keyValue, deletion.Revision);
        deletion.StoreMoved(staged.Batch, _scratch, keyValue.Key, keyValue.ModRevision);
        var deletions = Deletions.ToArray();
        deletions[position] = deletion with { Moved = deletion.Moved.Add(keyValue.Key, keyValue.ModRevision) };
        Deletions = deletions;
    }
}
