namespace Granary.Client;

/// <summary>
/// A single key, or a half-open interval of keys in byte order. A key converts implicitly to the range that contains only that key.
/// </summary>
/// <example>
/// <code>
/// await client.DeleteAsync("jobs/17");
/// await client.RangeAsync(KeyRange.Prefix("jobs/"));
/// await client.RangeAsync(KeyRange.Between("a", "n"));
/// </code>
/// </example>
public readonly struct KeyRange : IEquatable<KeyRange>
{
    private static readonly Bytes Zero = new byte[] { 0 };

    private KeyRange(Bytes key, Bytes end) => (Key, End) = (key, end);

    /// <summary>The range of all keys.</summary>
    public static KeyRange All { get; } = new(Zero, Zero);

    /// <summary>The inclusive start of the range.</summary>
    public Bytes Key { get; }

    /// <summary>
    /// The exclusive end of the range, encoded as etcd's <c>range_end</c>: empty for a single key, or one zero byte for no upper bound.
    /// </summary>
    public Bytes End { get; }

    /// <summary>The range of one key.</summary>
    public static implicit operator KeyRange(string key) => Of(key);

    /// <summary>The range of one key.</summary>
    public static implicit operator KeyRange(byte[] key) => Of(key);

    /// <summary>The range of one key.</summary>
    public static implicit operator KeyRange(Bytes key) => Of(key);

    /// <summary>Whether both ranges have the same start and end.</summary>
    public static bool operator ==(KeyRange left, KeyRange right) => left.Equals(right);

    /// <summary>Whether the ranges differ in their start or end.</summary>
    public static bool operator !=(KeyRange left, KeyRange right) => !left.Equals(right);

    /// <summary>Returns the range of one key.</summary>
    /// <exception cref="ArgumentException">The key is empty.</exception>
    public static KeyRange Of(Bytes key) =>
        key.IsEmpty ? throw new ArgumentException("The key must not be empty.", nameof(key)) : new KeyRange(key, default);

    /// <summary>Returns the range of all keys that start with a prefix. An empty prefix matches every key.</summary>
    public static KeyRange Prefix(Bytes prefix)
    {
        var last = prefix.Span.LastIndexOfAnyExcept((byte)0xff);
        if (last < 0)
        {
            return prefix.IsEmpty ? All : From(prefix);
        }

        var end = prefix.Span[..(last + 1)].ToArray();
        end[last]++;
        return new KeyRange(prefix, end);
    }

    /// <summary>Returns the range of all keys greater than or equal to a key.</summary>
    public static KeyRange From(Bytes key) => new(key.IsEmpty ? Zero : key, Zero);

    /// <summary>Returns the range from one key (inclusive) to another (exclusive).</summary>
    /// <exception cref="ArgumentException">The range would be empty.</exception>
    public static KeyRange Between(Bytes from, Bytes before) =>
        from.Span.SequenceCompareTo(before.Span) < 0 && before != Zero
            ? new KeyRange(from.IsEmpty ? Zero : from, before)
            : throw new ArgumentException($"The range is empty: '{from}' must sort before '{before}'.", nameof(before));

    /// <inheritdoc/>
    public bool Equals(KeyRange other) => Key == other.Key && End == other.End;

    /// <inheritdoc/>
    public override bool Equals(object? obj) => obj is KeyRange other && Equals(other);

    /// <inheritdoc/>
    public override int GetHashCode() => HashCode.Combine(Key, End);

    /// <inheritdoc/>
    public override string ToString() => End.IsEmpty ? $"{Key}" : End == Zero ? $"[{Key}, …)" : $"[{Key}, {End})";

    /// <summary>Creates a range from the API's <c>key</c> and <c>range_end</c>.</summary>
    internal static KeyRange Of(Google.Protobuf.ByteString key, Google.Protobuf.ByteString end) => new(Bytes.Of(key), Bytes.Of(end));

    /// <summary>Returns the part of this range after a key.</summary>
    internal KeyRange After(Bytes key)
    {
        var next = new byte[key.Length + 1];
        key.Span.CopyTo(next);
        return new KeyRange(next, End);
    }
}
