using Granary.Storage.Binary;

namespace Granary.Storage.Replicas.Versions;

/// <summary>The stored entry of an existing key: its current version, and the part of its version chain that is not in history.</summary>
/// <param name="versionChain">A <see cref="VersionChainCodec"/> chain that starts with the previous version; empty if there is none.</param>
/// <param name="keyValue">The current version in the encoding of <see cref="KeyValueCodec"/>.</param>
internal readonly ref struct LatestEntry(ReadOnlySpan<byte> versionChain, ReadOnlySpan<byte> keyValue)
{
    public ReadOnlySpan<byte> VersionChain { get; } = versionChain;

    public ReadOnlySpan<byte> KeyValue { get; } = keyValue;

    public static LatestEntry Read(ReadOnlySpan<byte> stored)
    {
        var reader = new ByteReader(stored);
        return new LatestEntry(reader.Bytes(reader.Byte()), reader.Rest);
    }

    /// <summary>Reads only the current version.</summary>
    public static ReadOnlySpan<byte> KeyValueOf(ReadOnlySpan<byte> stored) => Read(stored).KeyValue;

    /// <summary>Writes the length-prefixed version chain, which precedes the version.</summary>
    public static void WriteVersionChain(ByteWriter target, ReadOnlySpan<byte> versionChain)
    {
        target.Byte((byte)versionChain.Length);
        target.Bytes(versionChain);
    }
}
