using Google.Protobuf;
using Granary.Mvcc.Errors;

namespace Granary.Mvcc.Keys;

/// <summary>
/// Maps keys to the ranges that own them. The ranges are adjacent and cover the keyspace. The map is immutable, has a version that
/// increases with each change, and is part of the replicated state.
/// </summary>
public sealed class RangeMap
{
    /// <summary>The number of ranges at which splits are rejected.</summary>
    public const int MaxRanges = 4096;

    /// <summary>The maximum length of the key of a split.</summary>
    public const int MaxKeyBytes = 1024;

    private readonly ByteString[] _starts;
    private readonly RangeId[] _ids;
    private readonly bool[] _isAutomatic;
    private HashSet<RangeId>? _idSet;

    /// <param name="version">Grows with each change of the map.</param>
    /// <param name="ranges">Each range's id and first key, in key order; the first one starts with the empty key.</param>
    /// <param name="automatic">The positions of the ranges whose start is not pinned.</param>
    public RangeMap(long version, IReadOnlyList<(RangeId Id, ByteString Start)> ranges, IEnumerable<int>? automatic = null)
    {
        if (ranges.Count == 0 || !ranges[0].Start.IsEmpty)
        {
            throw new ArgumentException("A range map must start at the empty key.", nameof(ranges));
        }

        Version = version;
        _starts = new ByteString[ranges.Count];
        _ids = new RangeId[ranges.Count];
        for (var i = 0; i < ranges.Count; i++)
        {
            if (i > 0 && KeyRange.Compare(ranges[i - 1].Start, ranges[i].Start) >= 0)
            {
                throw new ArgumentException("The start keys of a range map must be in ascending order.", nameof(ranges));
            }

            (_ids[i], _starts[i]) = ranges[i];
        }

        _isAutomatic = new bool[ranges.Count];
        foreach (var position in automatic ?? [])
        {
            _isAutomatic[position] = true;
        }
    }

    private RangeMap(long version, ByteString[] starts, RangeId[] ids, bool[] isAutomatic) => (Version, _starts, _ids, _isAutomatic) = (version, starts, ids, isAutomatic);

    public long Version { get; }

    /// <summary>The highest ID so far. Every change creates a higher one than it retires, so it is always in the map.</summary>
    public RangeId LastId => new(_ids.Max(static id => id.Value));

    public int Count => _ids.Length;

    public RangeId IdAt(int position) => _ids[position];

    public ByteString StartAt(int position) => _starts[position];

    /// <summary>Whether a range starts at a boundary that the server chose, and may remove again.</summary>
    public bool IsAutomaticAt(int position) => _isAutomatic[position];

    /// <summary>Whether all these ranges are in the map, that is, none is retired or yet to be created.</summary>
    public bool Contains(IReadOnlyList<RangeId> ranges)
    {
        var ids = _idSet ??= [.. _ids];
        for (var i = 0; i < ranges.Count; i++)
        {
            if (!ids.Contains(ranges[i]))
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>The keys that a range owns.</summary>
    public KeyRange KeysAt(int position)
    {
        if (position + 1 == _starts.Length)
        {
            return new KeyRange(_starts[position], KeyRange.All.End);
        }

        // As an end, a zero byte would mean that there is none. Only the empty key, which never exists, sorts before that boundary.
        var keys = new KeyRange(_starts[position], _starts[position + 1]);
        return keys.IsOpenEnded ? new KeyRange(ByteString.Empty, ByteString.Empty) : keys;
    }

    /// <summary>Creates a map that is split at the given keys. Range IDs start at 1.</summary>
    public static RangeMap SplitAt(IEnumerable<ByteString> keys)
    {
        var ranges = new List<(RangeId, ByteString)> { (new RangeId(1), ByteString.Empty) };
        foreach (var key in keys.Order(KeyComparer.Instance))
        {
            ranges.Add((new RangeId(ranges.Count + 1), key));
        }

        return new RangeMap(1, ranges);
    }

    /// <summary>Returns the error with which a change is rejected, or null.</summary>
    public EtcdError? Check(RangeChange change)
    {
        var isBoundary = _starts[Find(change.Key)].Equals(change.Key);
        return change.Key.IsEmpty ? EtcdError.EmptyKey
            : !change.IsSplit ? (isBoundary ? null : RangeErrors.NoBoundary(change.Key))
            : isBoundary ? null
            : change.Key.Length > MaxKeyBytes ? RangeErrors.KeyTooLong
            : Count >= MaxRanges ? RangeErrors.TooMany
            : null;
    }

    /// <summary>Returns the map after a change that has passed <see cref="Check"/>; this map if the change has no effect.</summary>
    public RangeMap With(RangeChange change)
    {
        var at = Find(change.Key);
        var next = new RangeId(LastId.Value + 1);
        if (!_starts[at].Equals(change.Key))
        {
            return new RangeMap(
                Version + 1,
                [.. _starts[..(at + 1)], change.Key, .. _starts[(at + 1)..]],
                [.. _ids[..at], next, new RangeId(next.Value + 1), .. _ids[(at + 1)..]],
                [.. _isAutomatic[..(at + 1)], change.IsAutomatic, .. _isAutomatic[(at + 1)..]]);
        }

        if (change.IsSplit)
        {
            return _isAutomatic[at] && !change.IsAutomatic ? new RangeMap(Version + 1, _starts, _ids, [.. _isAutomatic[..at], false, .. _isAutomatic[(at + 1)..]]) : this;
        }

        return change.IsAutomatic && !_isAutomatic[at]
            ? this
            : new RangeMap(
                Version + 1, [.. _starts[..at], .. _starts[(at + 1)..]], [.. _ids[..(at - 1)], next, .. _ids[(at + 1)..]], [.. _isAutomatic[..at], .. _isAutomatic[(at + 1)..]]);
    }

    /// <summary>The ranges that a change may retire, in key order.</summary>
    public IReadOnlyList<int> PositionsOf(RangeChange change) => Find(change.Key) is var at && !change.IsSplit && at > 0 ? [at - 1, at] : [at];

    /// <summary>The position of the range that owns <paramref name="key"/>.</summary>
    public int Find(ByteString key)
    {
        var low = 0;
        var high = _starts.Length - 1;
        while (low < high)
        {
            var middle = (low + high + 1) / 2;
            if (KeyRange.Compare(_starts[middle], key) <= 0)
            {
                low = middle;
            }
            else
            {
                high = middle - 1;
            }
        }

        return low;
    }

    /// <summary>The positions, first and last, of the ranges that <paramref name="keys"/> touches; one range for an empty set.</summary>
    public (int First, int Last) Find(KeyRange keys)
    {
        var first = Find(keys.Start);
        if (_starts.Length == 1 || keys.IsSingleKey || keys.IsEmpty)
        {
            return (first, first);
        }

        if (keys.IsOpenEnded)
        {
            return (first, _starts.Length - 1);
        }

        var last = Find(keys.End);
        if (last > first && _starts[last].Equals(keys.End))
        {
            last--;
        }

        return (first, last);
    }
}
