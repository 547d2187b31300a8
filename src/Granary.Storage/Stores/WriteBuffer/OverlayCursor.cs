using Granary.Mvcc.Evaluation;

namespace Granary.Storage.Stores.WriteBuffer;

/// <summary>Merges a table's entries with an underlying cursor in key order. A key in the table shadows the same key below.</summary>
internal sealed class OverlayCursor : IStoreCursor
{
    private const int DeletionsPerPause = 1024;

    private readonly IStoreCursor _below;
    private readonly Shared<ChangeTable> _held;
    private readonly ChangeTable _table;
    private readonly int[] _sorted;

    // Indexes into _sorted: the first key after the scan's range, and the next key to visit.
    private readonly int _end;
    private int _next;

    // The state of the underlying cursor. Paused also marks a consumed entry: in both cases the cursor must advance before it is read.
    private CursorMove _belowMove = CursorMove.Paused;

    // The current table entry, or None if the current entry comes from the underlying cursor.
    private int _current = ChangeTable.None;
    private bool _disposed;

    /// <param name="below">The underlying cursor, not yet moved. This cursor disposes of it.</param>
    /// <param name="table">A counted reference to the table; this cursor takes ownership of it.</param>
    /// <param name="sorted">The visible entries of the table, one per key, in key order.</param>
    /// <param name="start">Where the scan begins.</param>
    /// <param name="end">The exclusive end key, or null.</param>
    public OverlayCursor(IStoreCursor below, Shared<ChangeTable> table, int[] sorted, ReadOnlySpan<byte> start, byte[]? end)
    {
        (_below, _held, _table, _sorted) = (below, table, table.Value, sorted);
        _next = IndexOf(start);
        _end = end is null ? sorted.Length : IndexOf(end);
    }

    public ReadOnlySpan<byte> Key => _current == ChangeTable.None ? _below.Key : _table.KeyOf(_current);

    public ReadOnlySpan<byte> Value => _current == ChangeTable.None ? _below.Value : _table.ValueOf(_current);

    public void ReadValue(Action<ReadOnlySpan<byte>> reader)
    {
        if (_current == ChangeTable.None)
        {
            _below.ReadValue(reader);
        }
        else
        {
            reader(_table.ValueOf(_current));
        }
    }

    public CursorMove TryMoveNext()
    {
        for (var deletions = 0; deletions < DeletionsPerPause; deletions++)
        {
            if (_belowMove == CursorMove.Paused && (_belowMove = _below.TryMoveNext()) == CursorMove.Paused)
            {
                break;
            }

            var (hasBelow, hasAbove) = (_belowMove == CursorMove.KeyValue, _next < _end);
            if (!hasBelow && !hasAbove)
            {
                return CursorMove.End;
            }

            var order = !hasAbove ? -1 : !hasBelow ? 1 : _below.Key.SequenceCompareTo(_table.KeyOf(_sorted[_next]));
            if (order <= 0)
            {
                _belowMove = CursorMove.Paused;
            }

            _current = order < 0 ? ChangeTable.None : _sorted[_next++];
            if (_current == ChangeTable.None || !_table.IsDeletion(_current))
            {
                return CursorMove.KeyValue;
            }
        }

        return CursorMove.Paused;
    }

    public CursorMove TrySeek(ReadOnlySpan<byte> key)
    {
        _next = IndexOf(key);
        _belowMove = _below.TrySeek(key);
        return _belowMove == CursorMove.Paused ? CursorMove.Paused : TryMoveNext();
    }

    public bool MoveNext() => this.IsOnEntry(TryMoveNext());

    public bool Seek(ReadOnlySpan<byte> key) => this.IsOnEntry(TrySeek(key));

    public void Dispose()
    {
        if (!_disposed)
        {
            _disposed = true;
            _below.Dispose();
            _held.Release();
        }
    }

    /// <summary>The first index whose key is greater than or equal to the given key.</summary>
    private int IndexOf(ReadOnlySpan<byte> key)
    {
        var (low, high) = (0, _sorted.Length);
        while (low < high)
        {
            var middle = (low + high) / 2;
            (low, high) = _table.KeyOf(_sorted[middle]).SequenceCompareTo(key) < 0 ? (middle + 1, high) : (low, middle);
        }

        return low;
    }
}
