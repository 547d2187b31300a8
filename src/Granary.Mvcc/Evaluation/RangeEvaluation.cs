using System.Buffers;
using Google.Protobuf;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Keys;
using Granary.Protos;
using SortOrder = Granary.Protos.RangeRequest.Types.SortOrder;
using SortTarget = Granary.Protos.RangeRequest.Types.SortTarget;

namespace Granary.Mvcc.Evaluation;

/// <summary>
/// Evaluates one Range request on one state, in bounded steps, so that a long scan can be canceled between two steps. The order of fetch,
/// count, filter, sort and truncate is etcd's, because clients can observe its effects.
/// </summary>
public sealed class RangeEvaluation : ISteppedEvaluation
{
    private readonly RangeRequest _request;
    private readonly IKeyspaceView _view;
    private readonly long _revision;
    private readonly List<KeyValue> _keyValues = [];

    // The number of key-values to read. Later ones are only counted.
    private readonly long _fetchLimit;
    private readonly bool _readsValues;
    private readonly bool _hasFilter;

    // Null unless the request asks for the last keys of its range.
    private readonly RangeTail? _tail;
    private IKeyValueCursor? _cursor;
    private RangeCount? _rest;
    private IBufferWriter<byte>? _message;
    private long _count;
    private long _fetched;

    // The memory of the key-values that were read, and dropped because others come before them in the response.
    private long _droppedBytes;
    private long _heldBytes;

    // Once key-values were dropped from a sort by mod revision, the mod revision of the last one that was kept.
    private long? _modRevisionBound;

    // A step ends once it has read this many bytes, however few entries that is.
    private const long BytesPerStep = 1 << 20;

    // From this many bytes on, the key-values that were read indicate the size of a whole page.
    private const long SampleBytes = 128 << 10;

    // The memory overhead of a key-value, in addition to its key and value.
    private const int KeyValueBytes = 160;

    // A sort with a limit keeps at least this many key-values beyond it before it drops them, so that it sorts rarely.
    private const int SortSlack = 64;

    /// <exception cref="EtcdException">The revision is compacted or in the future.</exception>
    public RangeEvaluation(RangeRequest request, IKeyspaceView view)
    {
        if (request.Revision > view.Revision)
        {
            throw new EtcdException(EtcdError.FutureRevision);
        }

        if (request.Revision > 0 && request.Revision < view.CompactedRevision)
        {
            throw new EtcdException(EtcdError.Compacted);
        }

        _request = request;
        _view = view;
        _revision = request.Revision > 0 ? request.Revision : view.Revision;
        _readsValues = !request.KeysOnly || request.SortTarget == SortTarget.Value;
        _hasFilter = HasFilter(request);
        var hasLimit = request.Limit is > 0 and < long.MaxValue && !request.CountOnly;
        var isByKey = request.SortTarget == SortTarget.Key;
        var keys = new KeyRange(request.Key, request.RangeEnd);
        if (hasLimit && isByKey && request.SortOrder == SortOrder.Descend && !_hasFilter && !keys.IsSingleKey && !keys.IsEmpty)
        {
            _tail = new RangeTail(view, keys, _revision, request.Limit);
        }

        var needsOnlyFirst = isByKey ? request.SortOrder != SortOrder.Descend : request.SortOrder == SortOrder.None && !_hasFilter;
        _fetchLimit = request.CountOnly ? 0 : hasLimit && (needsOnlyFirst || _tail is not null) ? request.Limit + 1 : long.MaxValue;
    }

    /// <summary>The most memory, in bytes, that the key-values have taken so far; an approximation.</summary>
    public long Bytes { get; private set; }

    /// <summary>The size of a full page of key-values like the first ones; null without a limit, or if that is below a mebibyte.</summary>
    public long? LargePageBytes { get; private set; }

    public static bool HasFilter(RangeRequest request) =>
        (request.MinModRevision | request.MaxModRevision | request.MinCreateRevision | request.MaxCreateRevision) != 0;

    /// <summary>
    /// Whether the response contains the key-values exactly as they are read, in the same order. If so, <see cref="WriteTo"/> can be used.
    /// </summary>
    public static bool IsAsRead(RangeRequest request) =>
        !HasFilter(request) && !request.CountOnly && request.SortTarget == SortTarget.Key && request.SortOrder != SortOrder.Descend;

    /// <summary>
    /// Encodes all key-values, including those already read, into <paramref name="message"/> in the response's wire format. <see cref="Response"/> then
    /// contains no key-values. This avoids the cost of one object per key-value in a large response.
    /// </summary>
    /// <param name="message">The target, which must be the same in every call.</param>
    public void WriteTo(IBufferWriter<byte> message)
    {
        if (_message is null)
        {
            _message = message;
            Bytes = 0;
            for (var i = 0; i < _keyValues.Count && !IsBeyondLimit(i + 1); i++)
            {
                Bytes += KvsField.Write(message, _request.KeysOnly ? WithoutValue(_keyValues[i]) : _keyValues[i]);
            }

            _keyValues.Clear();
        }
    }

    /// <summary>Computes the whole response in one call. Its header has the state's revision.</summary>
    /// <param name="request">What to read.</param>
    /// <param name="view">The state.</param>
    /// <param name="cancellationToken">A token that cancels the operation.</param>
    /// <param name="onBytes">Called periodically with the number of additional bytes read. It may throw to abort the read.</param>
    public static RangeResponse Run(RangeRequest request, IKeyspaceView view, CancellationToken cancellationToken, Action<long>? onBytes = null)
    {
        using var evaluation = new RangeEvaluation(request, view);
        var told = 0L;
        bool done;
        do
        {
            cancellationToken.ThrowIfCancellationRequested();
            done = evaluation.Step(1024);
            onBytes?.Invoke(evaluation.Bytes - told);
            told = evaluation.Bytes;
        }
        while (!done);

        return evaluation.Response();
    }

    /// <summary>
    /// Scans up to <paramref name="maxEntries"/> more entries, live or not, and fewer if they are large. Returns true when the scan is complete.
    /// </summary>
    public bool Step(int maxEntries)
    {
        var keys = new KeyRange(_request.Key, _request.RangeEnd);
        if (keys.IsSingleKey)
        {
            if (_view.Find(_request.Key, _revision) is { } keyValue)
            {
                _count = 1;
                if (!_request.CountOnly && !IsFilteredOut(keyValue))
                {
                    Add(keyValue);
                }
            }

            return true;
        }

        if (keys.IsEmpty)
        {
            return true;
        }

        if (_rest is not null)
        {
            return _rest.Step(ref maxEntries);
        }

        if (_cursor is null && _tail?.Step(ref maxEntries) is false)
        {
            return false;
        }

        _cursor ??= _view.Scan(_tail?.Keys ?? keys, _revision);
        CursorMove move;
        var enough = Bytes + _droppedBytes + BytesPerStep;
        var surplus = _tail?.Surplus ?? 0;
        while ((move = _cursor.MoveNext(ref maxEntries)) == CursorMove.KeyValue)
        {
            if (_count++ < surplus)
            {
                continue;
            }

            if (_fetched < _fetchLimit)
            {
                Fetch(_cursor);
                if (Bytes + _droppedBytes >= enough || (Bytes >= SampleBytes && DetectLargePage()))
                {
                    return false;
                }
            }
            else if (_request.OmitCount && !_request.CountOnly)
            {
                return true;
            }
            else if (_count - _fetchLimit >= RangeCount.KeysPerPart / 8)
            {
                // A few keys are fastest to count one by one. For many, the view may have a cached count.
                _rest = new RangeCount(_view, new KeyRange(KeyRange.Successor(ByteString.CopyFrom(_cursor.Key)), keys.End), _revision);
                return _rest.Step(ref maxEntries);
            }
        }

        return move == CursorMove.End;
    }

    /// <summary>The response, once all steps are done.</summary>
    public RangeResponse Response()
    {
        var count = _tail?.Total ?? _count + (_rest?.Count ?? 0);
        var response = new RangeResponse { Header = new ResponseHeader { Revision = _view.Revision }, Count = count };
        if (_request.CountOnly)
        {
            return response;
        }

        if (_message is not null)
        {
            response.More = IsBeyondLimit(_count);
            return response;
        }

        response.More = _tail is not null && IsBeyondLimit(count);
        Sort();
        var length = _keyValues.Count;
        if (_request.Limit > 0 && length > _request.Limit)
        {
            length = (int)_request.Limit;
            response.More = true;
        }

        response.Kvs.Capacity = length;
        for (var i = 0; i < length; i++)
        {
            response.Kvs.Add(_request.KeysOnly ? WithoutValue(_keyValues[i]) : _keyValues[i]);
        }

        return response;
    }

    public void Dispose()
    {
        _cursor?.Dispose();
        _rest?.Dispose();
        _tail?.Dispose();
    }

    private void Fetch(IKeyValueCursor cursor)
    {
        if (_message is not null)
        {
            Bytes += IsBeyondLimit(++_fetched) ? 0 : cursor.WriteTo(_message, _readsValues);
            return;
        }

        // The mod revision is known without a copy of the key-value.
        if ((_hasFilter || _modRevisionBound is not null) && IsExcluded(cursor.ModRevision))
        {
            return;
        }

        var keyValue = cursor.Read(_readsValues);
        if (_hasFilter && IsFilteredOut(keyValue))
        {
            return;
        }

        _fetched++;
        Add(keyValue);
        if (_request.Limit > 0 && (_keyValues.Count - SortSlack) / 2 > _request.Limit)
        {
            DropBeyondLimit();
        }
    }

    // One more than the limit stays, which shows that the response has more.
    private void DropBeyondLimit()
    {
        var kept = (int)_request.Limit + 1;
        if (_request.SortTarget == SortTarget.Key)
        {
            _keyValues.RemoveRange(0, _keyValues.Count - kept);
        }
        else
        {
            Sort();
            _keyValues.RemoveRange(kept, _keyValues.Count - kept);
            _modRevisionBound = _request.SortTarget == SortTarget.Mod ? _keyValues[^1].ModRevision : null;
        }

        var bytes = _keyValues.Sum(SizeOf);
        _droppedBytes += _heldBytes - bytes;
        _heldBytes = bytes;
    }

    // It ends the step once, so that the caller can reserve memory and choose the encoding before most of the page is read.
    private bool DetectLargePage()
    {
        var expected = (long)((double)Bytes * _request.Limit / _fetched);
        if (LargePageBytes is not null || expected <= BytesPerStep)
        {
            return false;
        }

        // A sort reads all key-values, and their sizes can differ from those of the first ones.
        LargePageBytes = _fetchLimit == long.MaxValue ? long.MaxValue : expected;
        return true;
    }

    private bool IsBeyondLimit(long count) => _request.Limit > 0 && count > _request.Limit;

    private void Add(KeyValue keyValue)
    {
        _keyValues.Add(keyValue);
        _heldBytes += SizeOf(keyValue);
        Bytes = Math.Max(Bytes, _heldBytes);
    }

    private static long SizeOf(KeyValue keyValue) => KeyValueBytes + keyValue.Key.Length + keyValue.Value.Length;

    /// <summary>The key-value without its value: the same instance if the value is empty, otherwise a copy.</summary>
    public static KeyValue WithoutValue(KeyValue keyValue) => keyValue.Value.IsEmpty ? keyValue : new KeyValue
    {
        Key = keyValue.Key,
        CreateRevision = keyValue.CreateRevision,
        ModRevision = keyValue.ModRevision,
        Version = keyValue.Version,
        Lease = keyValue.Lease,
    };

    // Among equal mod revisions the smaller key comes first, so a later key that only reaches the bound is beyond the limit too.
    private bool IsExcluded(long modRevision) =>
        (_request.MaxModRevision != 0 && modRevision > _request.MaxModRevision)
        || (_request.MinModRevision != 0 && modRevision < _request.MinModRevision)
        || (_request.SortOrder == SortOrder.Descend ? modRevision <= _modRevisionBound : modRevision >= _modRevisionBound);

    private bool IsFilteredOut(KeyValue keyValue) =>
        IsExcluded(keyValue.ModRevision)
        || (_request.MaxCreateRevision != 0 && keyValue.CreateRevision > _request.MaxCreateRevision)
        || (_request.MinCreateRevision != 0 && keyValue.CreateRevision < _request.MinCreateRevision);

    private void Sort()
    {
        // A sort target without an order sorts ascending, but only the key-values that were fetched within the limit.
        var descending = _request.SortOrder == SortOrder.Descend;
        if (_request.SortTarget == SortTarget.Key)
        {
            if (descending)
            {
                _keyValues.Reverse();
            }

            return;
        }

        Comparison<KeyValue> compare = _request.SortTarget switch
        {
            SortTarget.Version => static (a, b) => a.Version.CompareTo(b.Version),
            SortTarget.Create => static (a, b) => a.CreateRevision.CompareTo(b.CreateRevision),
            SortTarget.Mod => static (a, b) => a.ModRevision.CompareTo(b.ModRevision),
            _ => static (a, b) => KeyRange.Compare(a.Value, b.Value),
        };
        _keyValues.Sort((a, b) =>
        {
            var order = descending ? compare(b, a) : compare(a, b);
            return order != 0 ? order : KeyRange.Compare(a.Key, b.Key);
        });
    }
}
