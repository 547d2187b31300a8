using Google.Protobuf;

namespace Granary.Mvcc.Keys;

/// <summary>
/// The keys that a request specifies with <c>key</c> and <c>range_end</c>. Only this type implements etcd's rules for the two: an empty end
/// means the single key, a single zero byte means every key from the start on, and an end at or below the key means an empty range.
/// </summary>
public readonly record struct KeyRange(ByteString Start, ByteString End)
{
    private static readonly ByteString OpenEnd = ByteString.CopyFrom(0);

    /// <summary>All possible keys.</summary>
    public static readonly KeyRange All = new(OpenEnd, OpenEnd);

    public bool IsSingleKey => End.IsEmpty;

    public bool IsOpenEnded => End.Length == 1 && End[0] == 0;

    public bool IsEmpty => !IsSingleKey && !IsOpenEnded && Compare(End, Start) <= 0;

    public bool Contains(ByteString key) => Contains(key.Span);

    public bool Contains(ReadOnlySpan<byte> key) => IsSingleKey
        ? key.SequenceEqual(Start.Span)
        : key.SequenceCompareTo(Start.Span) >= 0 && (IsOpenEnded || key.SequenceCompareTo(End.Span) < 0);

    /// <summary>The first key after the range, or null if the range is unbounded.</summary>
    public ByteString? ExclusiveEnd() => IsSingleKey ? Successor(Start) : IsOpenEnded ? null : End;

    /// <summary>The keys that start with a prefix.</summary>
    public static KeyRange OfPrefix(ByteString prefix)
    {
        var end = prefix.Span.TrimEnd(byte.MaxValue).ToArray();
        if (end.Length == 0)
        {
            return prefix.IsEmpty ? All : new KeyRange(prefix, OpenEnd);
        }

        end[^1]++;
        return new KeyRange(prefix, UnsafeByteOperations.UnsafeWrap(end));
    }

    /// <summary>The smallest key that sorts after <paramref name="key"/>.</summary>
    public static ByteString Successor(ByteString key)
    {
        var next = new byte[key.Length + 1];
        key.Span.CopyTo(next);
        return UnsafeByteOperations.UnsafeWrap(next);
    }

    /// <summary>Compares keys lexicographically by unsigned bytes. A prefix sorts first.</summary>
    public static int Compare(ByteString left, ByteString right) => left.Span.SequenceCompareTo(right.Span);
}
