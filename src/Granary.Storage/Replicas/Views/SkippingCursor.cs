using System.Buffers;
using Google.Protobuf;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Binary;

namespace Granary.Storage.Replicas.Views;

/// <summary>Scans the current keys of a range. It jumps over the known <see cref="EmptySpans"/>, and reports those that it finds.</summary>
/// <remarks>
/// RocksDB steps over each tombstone until it has compacted their file, so each read of a queue's head would cost as much as all the
/// deletions before it. A seek does not help, because it also runs to the next key. Each part between two spans thus has its own cursor.
/// </remarks>
internal sealed class SkippingCursor(ReplicaView view, KeyCounts counts, KeyRange keys) : IKeyValueCursor
{
    // Finding a span needs a copy of the key before it. A longer scan does not pay for those.
    private const int MaxWatchedKeys = 1024;

    // The smallest key there can be. As the end of a range it would mean no end.
    private static readonly ByteString FirstKey = ByteString.CopyFrom(0);

    private readonly ByteString _start = keys.Start.IsEmpty ? FirstKey : keys.Start;
    private LatestCursor? _part;

    // The span at which the current part ends; null if it ends with the range.
    private EmptySpan? _next;
    private ByteWriter? _lastKey;
    private int _watchedKeys;

    // Whether many entries were passed since the last key.
    private bool _hasSkipped;

    public ReadOnlySpan<byte> Key => _part!.Key;

    public long Lease => _part!.Lease;

    public long ModRevision => _part!.ModRevision;

    public CursorMove MoveNext(ref int budget)
    {
        _part ??= OpenAt(_start);
        while (_part is not null)
        {
            var hasBudget = budget > 0;
            var move = _part.MoveNext(ref budget);
            if (move == CursorMove.KeyValue)
            {
                OnKey();
                return move;
            }

            if (move == CursorMove.Paused)
            {
                _hasSkipped |= hasBudget;
                return move;
            }

            if (_next is not { } span || OpenAt(span.Start) is not { } part)
            {
                break;
            }

            _part.Dispose();
            _part = part;
        }

        if (_hasSkipped)
        {
            Report(keys.ExclusiveEnd());
        }

        return CursorMove.End;
    }

    public KeyValue Read(bool withValue) => _part!.Read(withValue);

    public int WriteTo(IBufferWriter<byte> target, bool withValue) => _part!.WriteTo(target, withValue);

    public void Dispose() => _part?.Dispose();

    /// <summary>Opens the first part from a key on that may have keys. Returns null if the range has none.</summary>
    private LatestCursor? OpenAt(ByteString start)
    {
        while ((_next = counts.FindEmpty(start, view.Revision)) is { } span && span.Contains(start))
        {
            _hasSkipped = true;
            if (span.End is null || !keys.Contains(span.End))
            {
                _next = null;
                return null;
            }

            start = span.End;
        }

        if (_next is { } later && !keys.Contains(later.Start))
        {
            _next = null;
        }

        return new LatestCursor(view.Snapshot, new KeyRange(start, _next?.Start ?? keys.End), long.MaxValue, view.State.BulkDeletions);
    }

    private void OnKey()
    {
        if (_hasSkipped)
        {
            Report(ByteString.CopyFrom(Key));
        }

        if (_watchedKeys <= MaxWatchedKeys)
        {
            _watchedKeys++;
            _lastKey ??= new ByteWriter();
            _lastKey.Clear();
            _lastKey.Bytes(Key);
        }
    }

    private void Report(ByteString? end)
    {
        _hasSkipped = false;
        var start = _lastKey is null ? _start : KeyRange.Successor(ByteString.CopyFrom(_lastKey.Written));
        var span = new EmptySpan(start, end);
        if (_watchedKeys <= MaxWatchedKeys && span.EndsAfter(start))
        {
            counts.RememberEmpty(span, view.Revision);
        }
    }
}
