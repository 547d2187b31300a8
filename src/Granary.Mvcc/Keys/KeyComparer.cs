using System.IO.Hashing;
using Google.Protobuf;

namespace Granary.Mvcc.Keys;

/// <summary>
/// Orders keys and compares them for equality. The hash has a per-process seed, because clients choose the keys and must not be able to force collisions.
/// </summary>
public sealed class KeyComparer : IComparer<ByteString>, IEqualityComparer<ByteString>
{
    public static readonly KeyComparer Instance = new();

    private static readonly long Seed = Random.Shared.NextInt64();

    public int Compare(ByteString? x, ByteString? y) => KeyRange.Compare(x!, y!);

    public bool Equals(ByteString? x, ByteString? y) => x!.Span.SequenceEqual(y!.Span);

    public int GetHashCode(ByteString obj) => HashOf(obj.Span);

    /// <summary>The hash of a key, with a seed of this process.</summary>
    public static int HashOf(ReadOnlySpan<byte> key) => (int)LongHashOf(key);

    /// <summary>A 64-bit hash of a key, with a seed of this process. Each salt gives an independent hash.</summary>
    public static ulong LongHashOf(ReadOnlySpan<byte> key, long salt = 0) => XxHash3.HashToUInt64(key, Seed + salt);
}
