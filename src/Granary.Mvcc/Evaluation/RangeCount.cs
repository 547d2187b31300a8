using Google.Protobuf;
using Granary.Mvcc.Keys;

namespace Granary.Mvcc.Evaluation;

/// <summary>
/// Counts the keys of a range in steps. It uses the view's cached counts, scans the rest, and offers the new counts to the view's cache.
/// </summary>
public sealed class RangeCount : IDisposable
{
    /// <summary>The number of keys in each cached part.</summary>
    public const int KeysPerPart = 128;

    // A long scan caches its counts at checkpoints, and checks the cache again. So a count that is canceled still shortens the next
    // one, and concurrent counts share their work. Each checkpoint copies the cache, so their interval doubles.
    private const int MinPartsPerCheckpoint = 32;
    private const int MaxPartsPerCheckpoint = 1024;

    private readonly IKeyspaceView _view;
    private readonly long _revision;
    private readonly Queue<KeyRange> _uncounted = [];
    private readonly List<CountedPart> _parts = [];
    private IKeyValueCursor? _cursor;
    private ByteString _start = ByteString.Empty;
    private int _keysInPart;
    private int _partsPerCheckpoint = MinPartsPerCheckpoint;

    public RangeCount(IKeyspaceView view, KeyRange keys, long revision)
    {
        _view = view;
        _revision = revision;
        if (!keys.IsEmpty)
        {
            Add(keys);
        }
    }

    /// <summary>The number of keys counted so far.</summary>
    public long Count { get; private set; }

    /// <summary>
    /// Scans up to <paramref name="maxEntries"/> more entries and reduces it by the number scanned. Returns true when the count is complete.
    /// </summary>
    public bool Step(ref int maxEntries)
    {
        while (_uncounted.TryPeek(out var keys))
        {
            if (_cursor is null)
            {
                _cursor = _view.Scan(keys, _revision);
                _start = keys.Start;
            }

            if (!Walk(_cursor, ref maxEntries))
            {
                return false;
            }

            _cursor.Dispose();
            _cursor = null;
            _uncounted.Dequeue();
            if (_parts.Count == _partsPerCheckpoint)
            {
                _view.Remember(keys with { End = _start }, _revision, _parts);
                Add(keys with { Start = _start });
                _partsPerCheckpoint = Math.Min(2 * _partsPerCheckpoint, MaxPartsPerCheckpoint);
            }
            else if (_parts.Count > 0)
            {
                EndPart();
                _view.Remember(keys, _revision, _parts);
            }

            _parts.Clear();
            _keysInPart = 0;
        }

        return true;
    }

    public void Dispose() => _cursor?.Dispose();

    private void Add(KeyRange keys)
    {
        var (cached, uncounted) = _view.Counted(keys, _revision);
        Count += cached;
        foreach (var range in uncounted)
        {
            _uncounted.Enqueue(range);
        }
    }

    // Returns true at the end of the range, or at a checkpoint before the key in _start.
    private bool Walk(IKeyValueCursor cursor, ref int maxEntries)
    {
        CursorMove move;
        while ((move = cursor.MoveNext(ref maxEntries)) == CursorMove.KeyValue)
        {
            if (_keysInPart == KeysPerPart)
            {
                EndPart();
                _start = ByteString.CopyFrom(cursor.Key);
                if (_parts.Count == _partsPerCheckpoint)
                {
                    return true;
                }
            }

            _keysInPart++;
            Count++;
        }

        return move == CursorMove.End;
    }

    private void EndPart()
    {
        _parts.Add(new CountedPart(_start, _keysInPart));
        _keysInPart = 0;
    }
}
