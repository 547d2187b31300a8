using System.Runtime.InteropServices;
using Google.Protobuf;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Keys;
using Granary.Protos;

namespace Granary.Mvcc.Evaluation;

/// <summary>A committed state overlaid with the effects of an uncommitted batch.</summary>
internal sealed class BatchView(IKeyspaceView committed) : IKeyspaceView
{
    // The latest version of each key that the batch changed; null if it deleted the key.
    private readonly Dictionary<ByteString, KeyValue?> _changed = new(KeyComparer.Instance);

    // The changed keys in key order, built when a range of them is first requested.
    private SortedSet<ByteString>? _order;

    // The batch's bulk deletions. A key that it has put since then is in _changed.
    private readonly List<BulkDeletion> _bulk = [];
    private int _keptBulk;

    // Leases that the batch has granted or revoked.
    private readonly Dictionary<long, bool> _leases = [];

    // The entry of _changed before each change of the current request, newest last.
    private readonly List<(ByteString Key, bool WasChanged, KeyValue? Before)> _undo = [];

    /// <summary>The last committed version that was found. A txn usually compares a key and then writes it, and a lookup copies.</summary>
    public KeyValue? LastFound { get; set; }

    /// <summary>The revision that the batch has reached so far, assuming that no other batch commits first.</summary>
    public long Revision { get; set; } = committed.Revision;

    public long CompactedRevision => committed.CompactedRevision;

    public IKeyspaceView Committed => committed;

    public bool HasAlarm(AlarmType kind) => committed.HasAlarm(kind);

    public AuthState Auth => committed.Auth;

    public bool HasChanges => _changed.Count + _bulk.Count > 0;

    public bool HasLease(long id) => _leases.TryGetValue(id, out var exists) ? exists : committed.HasLease(id);

    public IReadOnlyList<ByteString> AttachedKeys(long lease, int max = int.MaxValue)
    {
        // A lease that this batch has granted or revoked does not inherit the keys that were attached to its ID.
        if (!HasChanges)
        {
            return _leases.ContainsKey(lease) ? [] : committed.AttachedKeys(lease, max);
        }

        var most = _bulk.Count > 0 ? int.MaxValue : (int)Math.Min(int.MaxValue, (long)max + _changed.Count);
        var keys = _leases.ContainsKey(lease) ? [] : committed.AttachedKeys(lease, most);
        var attached = keys.Where(key => !_changed.ContainsKey(key) && !IsDeleted(key, lease)).ToList();
        attached.AddRange(_changed.Where(entry => entry.Value?.Lease == lease).Select(entry => entry.Key));
        attached.Sort(KeyRange.Compare);
        return attached.Count > max ? attached.GetRange(0, max) : attached;
    }

    public ByteString? NextAttached(long lease, ByteString from)
    {
        var next = _leases.ContainsKey(lease) ? null : committed.NextAttached(lease, from);
        while (next is not null && (_changed.ContainsKey(next) || IsDeleted(next, lease)))
        {
            next = committed.NextAttached(lease, KeyRange.Successor(next));
        }

        foreach (var (key, keyValue) in _changed)
        {
            if (keyValue?.Lease == lease && KeyRange.Compare(key, from) >= 0 && (next is null || KeyRange.Compare(key, next) < 0))
            {
                next = key;
            }
        }

        return next;
    }

    public bool HasVeryManyAttached(long lease) => !_leases.ContainsKey(lease) && committed.HasVeryManyAttached(lease);

    public AttachedCount CountAttached(long lease, CancellationToken cancellationToken) =>
        HasChanges || _leases.ContainsKey(lease) ? AttachedCount.Of(AttachedKeys(lease)) : committed.CountAttached(lease, cancellationToken);

    /// <summary>Records that a lease was granted or revoked.</summary>
    public void SetLease(long id, bool exists) => _leases[id] = exists;

    public KeyValue? Find(ByteString key, long revision)
    {
        if (revision != Revision)
        {
            return committed.Find(key, revision);
        }

        if (_changed.Count > 0 && _changed.TryGetValue(key, out var changed))
        {
            return changed;
        }

        if (LastFound is null || !LastFound.Key.Span.SequenceEqual(key.Span))
        {
            LastFound = committed.Find(key, committed.Revision);
        }

        return LastFound is null || IsDeleted(key, LastFound.Lease) ? null : LastFound;
    }

    public IKeyValueCursor Scan(KeyRange keys, long revision)
    {
        if (revision != Revision)
        {
            return committed.Scan(keys, revision);
        }

        if (!HasChanges)
        {
            return committed.Scan(keys, committed.Revision);
        }

        return new MergedCursor(this, committed.Scan(keys, committed.Revision), ChangedIn(keys));
    }

    /// <summary>The changed keys of a range, in their order.</summary>
    private List<KeyValuePair<ByteString, KeyValue?>> ChangedIn(KeyRange keys)
    {
        if (keys.IsSingleKey)
        {
            return _changed.TryGetValue(keys.Start, out var changed) ? [new(keys.Start, changed)] : [];
        }

        _order ??= new SortedSet<ByteString>(_changed.Keys, KeyComparer.Instance);
        var last = _order.Max;
        return last is null || keys.IsEmpty || KeyRange.Compare(keys.Start, last) > 0
            ? []
            : [.. _order.GetViewBetween(keys.Start, keys.ExclusiveEnd() is { } end && KeyRange.Compare(end, last) < 0 ? end : last)
                .Where(keys.Contains).Select(key => new KeyValuePair<ByteString, KeyValue?>(key, _changed[key]))];
    }

    public KeyCount Counted(KeyRange keys, long revision)
    {
        if (!HasChanges || revision != Revision)
        {
            return committed.Counted(keys, Math.Min(revision, committed.Revision));
        }

        if (_bulk.Count > 0)
        {
            return new KeyCount(0, [keys]);
        }

        // The scan of the uncounted parts sees the batch's changes itself.
        var (count, uncounted) = committed.Counted(keys, committed.Revision);
        return new KeyCount(count + Growth(keys) - uncounted.Sum(Growth), uncounted);
    }

    public ByteString StartOfLast(KeyRange keys, long count) => committed.StartOfLast(keys, count);

    public void Remember(KeyRange keys, long revision, IReadOnlyList<CountedPart> parts)
    {
        if (!HasChanges || revision != Revision)
        {
            committed.Remember(keys, Math.Min(revision, committed.Revision), parts);
        }
        else if (_bulk.Count == 0)
        {
            committed.Remember(keys, committed.Revision, [.. parts.Select(AsCommitted)]);
        }

        CountedPart AsCommitted(CountedPart part, int index)
        {
            var end = index + 1 < parts.Count ? parts[index + 1].Start : keys.End;
            return part with { Count = part.Count - Growth(new KeyRange(part.Start, end)) };
        }
    }

    public void Set(ByteString key, KeyValue? keyValue)
    {
        ref var changed = ref CollectionsMarshal.GetValueRefOrAddDefault(_changed, key, out var wasChanged);
        _undo.Add((key, wasChanged, changed));
        changed = keyValue;
        _order?.Add(key);
    }

    /// <summary>Applies a bulk deletion.</summary>
    public void Delete(BulkDeletion deletion)
    {
        foreach (var (key, keyValue) in _changed.ToArray())
        {
            if (keyValue is not null && deletion.Covers(key, keyValue.Lease))
            {
                Set(key, null);
            }
        }

        _bulk.Add(deletion);
    }

    /// <summary>Keeps the changes made since the last call.</summary>
    public void Keep()
    {
        _undo.Clear();
        _keptBulk = _bulk.Count;
    }

    /// <summary>Rolls back the changes made since the last <see cref="Keep"/>.</summary>
    public void Undo()
    {
        _bulk.RemoveRange(_keptBulk, _bulk.Count - _keptBulk);
        for (var i = _undo.Count - 1; i >= 0; i--)
        {
            var (key, wasChanged, before) = _undo[i];
            if (wasChanged)
            {
                _changed[key] = before;
            }
            else
            {
                _changed.Remove(key);
                _order?.Remove(key);
            }
        }

        _undo.Clear();
    }

    /// <summary>How many keys the batch has created in a range, less those that it has deleted. Bulk deletions do not count.</summary>
    private int Growth(KeyRange keys) =>
        ChangedIn(keys).Sum(change => (change.Value is null ? 0 : 1) - (committed.Find(change.Key, committed.Revision) is null ? 0 : 1));

    /// <summary>Whether a bulk deletion covers the key's committed version.</summary>
    private bool IsDeleted(ByteString key, long lease)
    {
        foreach (var deletion in _bulk)
        {
            if (deletion.Covers(key, lease))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Merges committed and changed key-values in key order. A changed key hides its committed version.</summary>
    private sealed class MergedCursor(BatchView view, IKeyValueCursor committed, List<KeyValuePair<ByteString, KeyValue?>> changed) : IKeyValueCursor
    {
        private int _position = -1;
        private KeyValue? _committed;
        private KeyValue? _current;
        private bool _committedIsNext;
        private bool _started;

        public CursorMove MoveNext(ref int budget)
        {
            while (true)
            {
                if (!_started || _committedIsNext)
                {
                    var move = committed.MoveNext(ref budget);
                    if (move == CursorMove.Paused)
                    {
                        return move;
                    }

                    _committed = move == CursorMove.KeyValue ? committed.Read(withValue: false) : null;
                    if (_committed is not null && view.IsDeleted(_committed.Key, _committed.Lease) && !view._changed.ContainsKey(_committed.Key))
                    {
                        continue;
                    }

                    _started = true;
                    _committedIsNext = false;
                }

                var next = _position + 1;
                if (next >= changed.Count)
                {
                    _current = null;
                    _committedIsNext = _committed is not null;
                    return _committedIsNext ? CursorMove.KeyValue : CursorMove.End;
                }

                var order = _committed is null ? 1 : KeyRange.Compare(_committed.Key, changed[next].Key);
                if (order < 0)
                {
                    _current = null;
                    _committedIsNext = true;
                    return CursorMove.KeyValue;
                }

                _position = next;
                if (order == 0)
                {
                    _committedIsNext = true;
                }

                if (changed[next].Value is { } keyValue)
                {
                    _current = keyValue;
                    return CursorMove.KeyValue;
                }
            }
        }

        public ReadOnlySpan<byte> Key => (_current ?? _committed!).Key.Span;

        public long Lease => (_current ?? _committed!).Lease;

        public KeyValue Read(bool withValue)
        {
            if (_current is null)
            {
                return withValue ? committed.Read(withValue: true) : _committed!;
            }

            return withValue ? _current : RangeEvaluation.WithoutValue(_current);
        }

        public void Dispose() => committed.Dispose();
    }
}
