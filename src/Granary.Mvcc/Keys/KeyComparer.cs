using System.IO.Hashing;
using Google.Protobuf;

namespace Granary.Mvcc.Keys;

/// <summary>The order of keys, and their equality by a hash that is another one in each process: clients choose keys, and are not to choose which collide.</summary>
public sealed class KeyComparer : IComparer<ByteString>, IEqualityComparer<ByteString>
{
    public static readonly KeyComparer Instance = new();

    private static readonly long Seed = Random.Shared.NextInt64();

    public int Compare(ByteString? x, ByteString? y) => KeyRange.Compare(x!, y!);

    public bool Equals(ByteString? x, ByteString? y) => x!.Span.SequenceEqual(y!.Span);

    public int GetHashCode(ByteString obj) => HashOf(obj.Span);

    /// <summary>The hash of a key, with a seed of this process.</summary>
    public static int HashOf(ReadOnlySpan<byte> key) => (int)XxHash3.HashToUInt64(key, Seed);
}
