using Google.Protobuf;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Storage.Replicas.Feed;

namespace Granary.Storage.Replicas.Views;

/// <summary>
/// Caches the key counts of the parts of the keyspace that requests have counted, so that a large range can be counted without a scan. The counts
/// are updated as keys are created and deleted. The cache is bounded; evicted parts are counted again. It keeps the
/// <see cref="EmptySpans"/> current in the same way.
/// </summary>
/// <param name="revision">The revision of the initial state.</param>
internal sealed class KeyCounts(long revision)
{
    private const int Unknown = -1;

    // A part that grows beyond this size is counted again, and split into smaller parts.
    private const int MaxKeysOfPart = RangeCount.KeysPerPart * 4;

    private const int MaxParts = 1 << 18;

    // The smallest key there can be.
    private static readonly ByteString[] Beginning = [ByteString.CopyFrom(0)];

    private readonly Lock _gate = new();
    private readonly KeyChanges _changes = new(revision);
    private readonly EmptySpans _empty = new();

    // Part i has the keys from _starts[i] on, up to where the next begins, and _counts[i] of them at the newest revision.
    private ByteString[] _starts = Beginning;
    private int[] _counts = [Unknown];

    // No key of part i was created or deleted after this revision, so its count holds however old the retained changes are.
    private long[] _changedAt = [0];

    /// <summary>Updates the counts. Call it in commit order, before the commits are visible.</summary>
    public void Add(IReadOnlyList<AppliedCommit> commits)
    {
        lock (_gate)
        {
            foreach (var commit in commits)
            {
                if (commit.HasEvents)
                {
                    Add(commit);
                }
                else
                {
                    Reset(commit.Revision);
                }
            }
        }
    }

    /// <summary>Discards all counts, because the changes up to a revision are unknown.</summary>
    public void Reset(long revision)
    {
        lock (_gate)
        {
            Forget();
            _empty.Clear();
            _changes.Forget(revision);
        }
    }

    /// <summary>The cached number of keys at a published revision, and the ranges that remain to be counted.</summary>
    public KeyCount Count(KeyRange keys, long revision)
    {
        var end = keys.ExclusiveEnd();
        lock (_gate)
        {
            if (_starts.Length == 1)
            {
                return new KeyCount(0, [keys]);
            }

            var (first, last) = (PartOf(_starts, keys.Start), LastPartBefore(end));
            var firstWhole = _starts[first].Equals(keys.Start) ? first : first + 1;
            var lastWhole = BeginsAt(last + 1, end) ? last : last - 1;
            var count = 0L;
            var uncounted = new List<KeyRange>();
            var needsCorrection = false;
            for (var i = first; i <= last; i++)
            {
                var hasChanged = _changedAt[i] > revision;
                if (i >= firstWhole && i <= lastWhole && _counts[i] != Unknown && (!hasChanged || revision >= _changes.Since))
                {
                    count += _counts[i];
                    needsCorrection |= hasChanged;
                }
                else
                {
                    AddUncounted(uncounted, i, keys);
                }
            }

            foreach (var (_, key, difference) in needsCorrection ? _changes.After(revision) : [])
            {
                var part = keys.Contains(key) ? PartOf(_starts, key) : -1;
                if (part >= firstWhole && part <= lastWhole && _counts[part] != Unknown)
                {
                    count -= difference;
                }
            }

            return new KeyCount(count, uncounted);
        }
    }

    /// <summary>Returns a key from which on the cached counts of a range add up to <paramref name="count"/>, or its start.</summary>
    public ByteString StartOfLast(KeyRange keys, long count)
    {
        var end = keys.ExclusiveEnd();
        lock (_gate)
        {
            var (first, last) = (PartOf(_starts, keys.Start), LastPartBefore(end));
            for (var i = BeginsAt(last + 1, end) ? last : last - 1; i > first; i--)
            {
                count -= _counts[i] == Unknown ? 0 : _counts[i];
                if (count <= 0)
                {
                    return _starts[i];
                }
            }

            return keys.Start;
        }
    }

    /// <summary>Returns the first known span that ends after a key, and has no key at a published revision.</summary>
    public EmptySpan? FindEmpty(ByteString from, long revision)
    {
        if (_empty.IsEmpty)
        {
            return null;
        }

        lock (_gate)
        {
            if (revision < _changes.Since || _empty.FirstAfter(from) is not { } span)
            {
                return null;
            }

            // The span is empty at the newest revision, so its keys at an earlier one have been deleted since.
            span = span.Contains(from) ? span with { Start = from } : span;
            foreach (var (_, key, _) in _changes.After(revision))
            {
                span = span.Contains(key) ? span with { End = key } : span;
            }

            return span.EndsAfter(span.Start) ? span : null;
        }
    }

    /// <summary>Caches that a span had no key at a published revision, unless that is too old.</summary>
    public void RememberEmpty(EmptySpan span, long revision)
    {
        lock (_gate)
        {
            if (revision < _changes.Since)
            {
                return;
            }

            _empty.Add(span);
            foreach (var (_, key, difference) in _changes.After(revision))
            {
                if (difference > 0 && span.Contains(key))
                {
                    _empty.Remove(key);
                }
            }
        }
    }

    /// <summary>The keys of a range that were deleted between two published revisions, in no order; null if they are unknown.</summary>
    public List<ByteString>? Deleted(KeyRange keys, long after, long through)
    {
        lock (_gate)
        {
            return after < _changes.Since ? null : [.. _changes.After(after)
                .Where(change => change.Difference < 0 && change.Revision <= through && keys.Contains(change.Key))
                .Select(static change => change.Key)];
        }
    }

    /// <summary>Caches counts taken at a published revision, unless some are already known or the revision is too old.</summary>
    public void Remember(KeyRange keys, long revision, IReadOnlyList<CountedPart> parts)
    {
        var end = keys.ExclusiveEnd();
        lock (_gate)
        {
            var (first, last) = (PartOf(_starts, keys.Start), LastPartBefore(end));
            if (revision < _changes.Since || _counts.AsSpan(first..(last + 1)).ContainsAnyExcept(Unknown))
            {
                return;
            }

            var counts = parts.Select(static part => part.Count).ToArray();
            var starts = parts.Select(static part => part.Start).ToArray();
            var changedAt = Array.ConvertAll(counts, _ => revision);
            foreach (var (changed, key, difference) in _changes.After(revision))
            {
                if (keys.Contains(key))
                {
                    var part = PartOf(starts, key);
                    counts[part] += difference;
                    changedAt[part] = Math.Max(changedAt[part], changed);
                }
            }

            Replace(first, last, starts, counts, changedAt, end);
        }
    }

    private void Add(AppliedCommit commit)
    {
        for (var i = 0; i < commit.Effects.Count; i++)
        {
            var effect = commit.Effects[i];
            var difference = effect.IsDelete ? -1 : effect.PreviousModRevision == 0 ? 1 : 0;
            if (difference == 0)
            {
                continue;
            }

            _changes.Add(commit.Revision, effect.KeyValue.Key, difference);
            if (difference > 0)
            {
                _empty.Remove(effect.KeyValue.Key);
            }

            var part = PartOf(_starts, effect.KeyValue.Key);
            _changedAt[part] = commit.Revision;
            ref var count = ref _counts[part];
            if (count != Unknown)
            {
                count += difference;
                count = count > MaxKeysOfPart ? Unknown : count;
            }
        }
    }

    private void Replace(int first, int last, ByteString[] starts, int[] counts, long[] changedAt, ByteString? end)
    {
        var before = _starts[first].Equals(starts[0]) ? first : first + 1;
        var hasRest = !BeginsAt(last + 1, end);
        ByteString[] allStarts = [.. _starts[..before], .. starts, .. hasRest ? [end!] : Array.Empty<ByteString>(), .. _starts[(last + 1)..]];
        if (allStarts.Length > MaxParts)
        {
            Forget();
            return;
        }

        _starts = allStarts;
        _counts = [.. _counts[..before], .. counts, .. hasRest ? [Unknown] : Array.Empty<int>(), .. _counts[(last + 1)..]];
        _changedAt = [.. _changedAt[..before], .. changedAt, .. new long[hasRest ? 1 : 0], .. _changedAt[(last + 1)..]];
    }

    private void Forget()
    {
        _starts = Beginning;
        _counts = [Unknown];
        _changedAt = [0];
    }

    /// <summary>
    /// Adds the intersection of a range and a part. Adjacent parts with unknown counts are merged, because their counts will be cached.
    /// </summary>
    private void AddUncounted(List<KeyRange> uncounted, int part, KeyRange keys)
    {
        var start = KeyRange.Compare(_starts[part], keys.Start) > 0 ? _starts[part] : keys.Start;
        var isLast = part + 1 == _starts.Length || (!keys.IsOpenEnded && KeyRange.Compare(_starts[part + 1], keys.End) >= 0);
        var end = isLast ? keys.End : _starts[part + 1];
        if (_counts[part] == Unknown && uncounted.Count > 0 && _counts[part - 1] == Unknown && uncounted[^1].End.Equals(start))
        {
            uncounted[^1] = uncounted[^1] with { End = end };
        }
        else
        {
            uncounted.Add(new KeyRange(start, end));
        }
    }

    /// <summary>Whether a part starts at a key. The part after the last one starts at null, the end of the keyspace.</summary>
    private bool BeginsAt(int part, ByteString? key) => part == _starts.Length ? key is null : _starts[part].Equals(key);

    private int LastPartBefore(ByteString? end)
    {
        if (end is null)
        {
            return _starts.Length - 1;
        }

        var at = Array.BinarySearch(_starts, end, KeyComparer.Instance);
        return (at >= 0 ? at : ~at) - 1;
    }

    private static int PartOf(ByteString[] starts, ByteString key)
    {
        var at = Array.BinarySearch(starts, key, KeyComparer.Instance);
        return at >= 0 ? at : ~at - 1;
    }
}
