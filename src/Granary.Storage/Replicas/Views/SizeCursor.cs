using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Storage.Replicas.Deletions;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Stores;

namespace Granary.Storage.Replicas.Views;

/// <summary>Reads the keys of a range with their sizes, until its budget is spent. It does not fill the store's cache.</summary>
/// <param name="view">The state to read.</param>
/// <param name="keys">The range.</param>
/// <param name="budget">The number of small key-values that it may read. Large ones, seeks and deleted entries count as several.</param>
public sealed class SizeCursor(ReplicaView view, KeyRange keys, long budget) : IDisposable
{
    private const int BytesPerUnit = 1024;
    private const int SeekCost = 64;

    // The store's cursor pauses after about this many deleted entries.
    private const int PauseCost = 4096;

    private readonly IStoreCursor _cursor = view.Snapshot.ScanOnce(Family.Latest, keys.Start.Span, keys.ExclusiveEnd()?.ToByteArray());

    public ReadOnlySpan<byte> Key => _cursor.Key;

    /// <summary>The length of the key and its value.</summary>
    public int Bytes { get; private set; }

    /// <summary>The remaining budget.</summary>
    public long Budget => budget;

    /// <summary>Whether the cursor stopped before the end of the range.</summary>
    public bool IsExhausted { get; private set; }

    /// <summary>The budget that it takes to read some data.</summary>
    public static double CostOf(double keys, double bytes) => keys + (bytes / BytesPerUnit);

    public bool MoveNext() => Settle(_cursor.TryMoveNext());

    /// <summary>Moves to the first key at or after <paramref name="key"/>.</summary>
    public bool Seek(ReadOnlySpan<byte> key)
    {
        budget -= SeekCost;
        return Settle(_cursor.TrySeek(key));
    }

    public void Dispose() => _cursor.Dispose();

    private bool Settle(CursorMove move)
    {
        for (; move != CursorMove.End; move = _cursor.TryMoveNext())
        {
            if (IsExhausted = budget <= 0)
            {
                return false;
            }

            if (move == CursorMove.Paused)
            {
                budget -= PauseCost;
                continue;
            }

            var stored = LatestEntry.KeyValueOf(_cursor.Value);
            Bytes = Key.Length + KeyValueCodec.ValueLength(stored);
            budget -= 1 + (Bytes / BytesPerUnit);
            var (modRevision, lease) = KeyValueCodec.ReadModRevisionAndLease(stored);
            if (!DeferredBulkDeletion.Hide(view.State.BulkDeletions, Key, modRevision, lease, long.MaxValue))
            {
                return true;
            }
        }

        return false;
    }
}
