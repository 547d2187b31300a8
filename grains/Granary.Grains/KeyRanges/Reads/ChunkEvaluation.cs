using Google.Protobuf;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Replicas.Views;

namespace Granary.Grains.KeyRanges.Reads;

/// <summary>Reads one chunk of a range on one state, in steps of bounded length.</summary>
internal sealed class ChunkEvaluation : ISteppedEvaluation
{
    // Large values may follow the small ones from which the number of key-values was chosen.
    private const long MaxBytes = 1 << 20;

    private readonly ReplicaView _view;
    private readonly RangeRequest _request;
    private readonly int _maxKeyValues;
    private readonly long _revision;
    private long _bytes;
    private readonly RangeResponse _part = new();
    private readonly IKeyValueCursor? _cursor;
    private bool _isLast;

    /// <exception cref="EtcdException">The revision is compacted or in the future.</exception>
    public ChunkEvaluation(ReplicaView view, RangeRequest request, ByteString from, int maxKeyValues)
    {
        _view = view;
        _request = request;
        _maxKeyValues = maxKeyValues;
        _revision = request.Revision > 0 ? request.Revision : view.Revision;
        if (_revision > view.Revision)
        {
            throw new EtcdException(EtcdError.FutureRevision);
        }

        if (_revision < view.CompactedRevision)
        {
            throw new EtcdException(EtcdError.Compacted);
        }

        var keys = new KeyRange(from, request.RangeEnd);
        if (!keys.IsSingleKey && !keys.IsEmpty)
        {
            _cursor = view.Scan(keys, _revision);
        }
        else if (keys.IsSingleKey && view.Find(from, _revision) is { } keyValue)
        {
            _part.Kvs.Add(request.KeysOnly ? RangeEvaluation.WithoutValue(keyValue) : keyValue);
        }
    }

    /// <summary>Scans up to <paramref name="maxEntries"/> more entries, live or not. Returns true when the chunk is complete.</summary>
    public bool Step(int maxEntries)
    {
        var move = CursorMove.End;
        while (_cursor is not null && (move = _cursor.MoveNext(ref maxEntries)) == CursorMove.KeyValue)
        {
            if (_part.Kvs.Count == _maxKeyValues || _bytes >= MaxBytes)
            {
                return true;
            }

            var keyValue = _cursor.Read(!_request.KeysOnly);
            _bytes += keyValue.Key.Length + keyValue.Value.Length;
            _part.Kvs.Add(keyValue);
        }

        _isLast = move == CursorMove.End;
        return _isLast;
    }

    /// <summary>The chunk, once all steps are done.</summary>
    public RangeChunk Chunk() => new(_part, _revision, _view.Revision, _isLast);

    public void Dispose() => _cursor?.Dispose();
}
