using System.Buffers;
using Granary.Mvcc.Evaluation;
using Granary.Protos;

namespace Granary.Storage.Replicas.Views;

/// <summary>
/// Scans a past revision in key order, by merging the versions found through current entries with those found through history. No key is in both.
/// </summary>
internal sealed class HistoricalCursor(LatestCursor latest, SupersededCursor superseded) : IKeyValueCursor
{
    // The state of each cursor; Paused means that it must advance.
    private CursorMove _latest = CursorMove.Paused;
    private CursorMove _superseded = CursorMove.Paused;
    private bool _onLatest;
    private bool _onKeyValue;

    public CursorMove MoveNext(ref int budget)
    {
        if (_onKeyValue)
        {
            _onKeyValue = false;
            (_onLatest ? ref _latest : ref _superseded) = CursorMove.Paused;
        }

        if (_latest == CursorMove.Paused)
        {
            _latest = latest.MoveNext(ref budget);
        }

        if (_superseded == CursorMove.Paused)
        {
            _superseded = superseded.MoveNext(ref budget);
        }

        if (_latest == CursorMove.Paused || _superseded == CursorMove.Paused)
        {
            return CursorMove.Paused;
        }

        _onLatest = _latest == CursorMove.KeyValue
            && (_superseded == CursorMove.End || latest.Key.SequenceCompareTo(superseded.Key) < 0);
        _onKeyValue = _latest == CursorMove.KeyValue || _superseded == CursorMove.KeyValue;
        return _onKeyValue ? CursorMove.KeyValue : CursorMove.End;
    }

    public ReadOnlySpan<byte> Key => _onLatest ? latest.Key : superseded.Key;

    public long Lease => _onLatest ? latest.Lease : superseded.Lease;

    public KeyValue Read(bool withValue) => _onLatest ? latest.Read(withValue) : superseded.Read(withValue);

    public int WriteTo(IBufferWriter<byte> target, bool withValue) => _onLatest ? latest.WriteTo(target, withValue) : superseded.WriteTo(target, withValue);

    public void Dispose()
    {
        latest.Dispose();
        superseded.Dispose();
    }
}
