namespace Granary.Storage.Replicas;

/// <summary>The stored entry of an existing key: its current version, and the part of its version chain that is not in history.</summary>
/// <param name="trail">A <see cref="TrailCodec"/> chain that starts with the previous version; empty if there is none.</param>
/// <param name="pair">The current version in the encoding of <see cref="PairCodec"/>.</param>
internal readonly ref struct LatestEntry(ReadOnlySpan<byte> trail, ReadOnlySpan<byte> pair)
{
    public ReadOnlySpan<byte> Trail { get; } = trail;

    public ReadOnlySpan<byte> Pair { get; } = pair;

    public static LatestEntry Read(ReadOnlySpan<byte> stored)
    {
        var reader = new ByteReader(stored);
        return new LatestEntry(reader.Bytes(reader.Byte()), reader.Rest);
    }

    /// <summary>Reads only the current version.</summary>
    public static ReadOnlySpan<byte> PairOf(ReadOnlySpan<byte> stored) => Read(stored).Pair;

    /// <summary>Writes the length-prefixed version chain, which precedes the version.</summary>
    public static void WriteTrail(ByteWriter target, ReadOnlySpan<byte> trail)
    {
        target.Byte((byte)trail.Length);
        target.Bytes(trail);
    }
}
