using Google.Protobuf;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Replicas.Views;

namespace Granary.Grains.KeyRanges.Batches;

/// <summary>A deletion of many keys that is evaluated on a snapshot, concurrently with the batches of its range.</summary>
/// <remarks>
/// <para>
/// Finding the keys of a bulk deletion can take long, and would block every other write of the range if it ran in a batch. So it is
/// evaluated optimistically on a separate thread, and committed between two batches. To clients it is still one atomic commit at one
/// revision.
/// </para>
/// <para>
/// The invariant is that the keys to delete have not changed between the snapshot and the commit. For a key range, the grain reports every
/// write committed in the meantime to <c>CheckOverlap</c>, which marks the deletion as outdated if the write may overlap it. This check is
/// conservative: another bulk deletion, or history that is compacted or too long to scan, counts as an overlap. For a lease revocation, the
/// sequencer detects changes to the lease's keys instead.
/// </para>
/// <para>
/// An outdated or conflicting deletion is evaluated again. After <see cref="MaxAttempts"/> attempts it runs in a batch of its own and
/// blocks the range, so concurrent writes cannot starve it. <c>DeferredBulkDeletion</c> explains how the replica then applies it.
/// </para>
/// </remarks>
internal sealed class BulkDeletionWrite : IDisposable
{
    /// <summary>The number of optimistic attempts, after which the deletion blocks the range's batches.</summary>
    public const int MaxAttempts = 3;

    // The most changes to scan while the range waits. If there are more, the deletion is re-evaluated.
    private const int MaxScanned = 20_000;

    private readonly KeyRange? _keys;

    public BulkDeletionWrite(PendingWrite write, ReplicaView view, int listedDeletions)
    {
        Write = write;
        View = view;
        Evaluation = new BatchEvaluation(view, evaluatesBulk: true, listedDeletions);
        _keys = write.Request is DeleteRangeRequest delete ? new KeyRange(delete.Key, delete.RangeEnd) : null;
    }

    public PendingWrite Write { get; }

    public ReplicaView View { get; }

    public BatchEvaluation Evaluation { get; }

    /// <summary>Evaluates the deletion on a dedicated thread, because it would occupy a thread-pool thread for too long.</summary>
    public Task Evaluate() => Task.Factory.StartNew(
        () => Write.TryEvaluate(Evaluation), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    /// <summary>Whether its keys may have changed since its snapshot.</summary>
    public bool IsOutdated { get; private set; }

    /// <summary>
    /// Checks a batch committed since the snapshot for an overlap. A bulk deletion lists no keys, so it always counts as one.
    /// </summary>
    public void CheckOverlap(BatchEvaluation written)
    {
        if (_keys is { } keys && !IsOutdated)
        {
            IsOutdated = written.Commits.Any(commit => commit.Any(change => change.Bulk is not null || keys.Contains(change.KeyValue.Key)));
        }
    }

    /// <summary>Checks all changes since the snapshot for an overlap, including cross-range writes.</summary>
    public void CheckOverlap(ReplicaView now)
    {
        if (_keys is { } keys && !IsOutdated)
        {
            var scanned = 0;
            IsOutdated = now.CompactedRevision > View.Revision
                || now.Events(View.Revision + 1, now.Revision).Any(change => ++scanned > MaxScanned || keys.Contains(change.ChangedKey));
        }
    }

    public void Dispose() => View.Dispose();
}
