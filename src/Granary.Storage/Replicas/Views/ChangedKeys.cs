using Google.Protobuf;
using Granary.Mvcc.Keys;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Stores;

namespace Granary.Storage.Replicas.Views;

/// <summary>Finds the keys of a range that changed after a revision. The search is incremental, so the caller need not read every later event.</summary>
internal sealed class ChangedKeys(IStoreSnapshot snapshot, KeyRange keys, long revision) : IDisposable
{
    // The limit on the total size of the keys found. Beyond it, the search is abandoned.
    private const int MaxBytes = 1 << 20;

    private readonly IStoreCursor _events = snapshot.Scan(Family.Events, StoredEvent.Key(revision + 1, 0), null);
    private readonly List<ByteString> _changed = [];
    private int _scanned;
    private int _bytes;

    /// <summary>
    /// The changed keys in key order. Null if there are too many changes for <paramref name="max"/>, counting earlier calls, or if the keys exceed the size
    /// limit.
    /// </summary>
    /// <param name="max">The maximum number of changes to examine.</param>
    /// <param name="budget">Decremented for each change examined.</param>
    public IEnumerable<ByteString>? Find(int max, ref int budget)
    {
        for (; _scanned < max && _bytes <= MaxBytes; _scanned++, budget--)
        {
            if (!_events.MoveNext())
            {
                return new SortedSet<ByteString>(_changed, KeyComparer.Instance);
            }

            var key = StoredEvent.ReadKey(_events.Value);
            if (keys.Contains(key))
            {
                _bytes += key.Length;
                _changed.Add(ByteString.CopyFrom(key));
            }
        }

        return null;
    }

    public void Dispose() => _events.Dispose();
}
