using Granary.Mvcc.Evaluation;

namespace Granary.Storage.Stores.Lagging;

/// <summary>Walks the entries of a table and those of a cursor below it in one key order. A key in the table hides that key below.</summary>
internal sealed class OverlayCursor : IStoreCursor
{
    private const int DeletionsPerPause = 1024;

    private readonly IStoreCursor _below;
    private readonly Shared<ChangeTable> _held;
    private readonly ChangeTable _table;
    private readonly int[] _sorted;

    // Places in _sorted: the first key behind the scan, and the first one that was not passed yet.
    private readonly int _end;
    private int _next;

    // Where the cursor below is. Paused also stands for an entry that was passed: either way it has to move before it is looked at.
    private CursorMove _belowMove = CursorMove.Paused;

    // The table's entry that this is on, or none if it is on one below.
    private int _current = ChangeTable.None;
    private bool _disposed;

    /// <param name="below">Not moved yet. It is disposed of with this.</param>
    /// <param name="table">One hold of it, which this takes over.</param>
    /// <param name="sorted">Its entries that count, one for each key, in the order of the keys.</param>
    /// <param name="start">Where the scan begins.</param>
    /// <param name="end">The key before which it ends, or null.</param>
    public OverlayCursor(IStoreCursor below, Shared<ChangeTable> table, int[] sorted, ReadOnlySpan<byte> start, byte[]? end)
    {
        (_below, _held, _table, _sorted) = (below, table, table.Value, sorted);
        _next = PlaceOf(start);
        _end = end is null ? sorted.Length : PlaceOf(end);
    }

    public ReadOnlySpan<byte> Key => _current == ChangeTable.None ? _below.Key : _table.KeyOf(_current);

    public ReadOnlySpan<byte> Value => _current == ChangeTable.None ? _below.Value : _table.ValueOf(_current);

    public CursorMove TryMoveNext()
    {
        for (var deletions = 0; deletions < DeletionsPerPause; deletions++)
        {
            if (_belowMove == CursorMove.Paused && (_belowMove = _below.TryMoveNext()) == CursorMove.Paused)
            {
                break;
            }

            var (hasBelow, hasAbove) = (_belowMove == CursorMove.Pair, _next < _end);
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
                return CursorMove.Pair;
            }
        }

        return CursorMove.Paused;
    }

    public CursorMove TrySeek(ReadOnlySpan<byte> key)
    {
        _next = PlaceOf(key);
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

    /// <summary>The first place whose key is not before this one.</summary>
    private int PlaceOf(ReadOnlySpan<byte> key)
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
