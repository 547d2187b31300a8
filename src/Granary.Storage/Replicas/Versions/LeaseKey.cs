using System.Buffers.Binary;
using Granary.Storage.Binary;

namespace Granary.Storage.Replicas.Versions;

/// <summary>Keys of leases and of what is attached to them: the id, eight bytes, then the attached key.</summary>
internal static class LeaseKey
{
    public const int Length = 8;

    /// <summary>
    /// The value that marks a key attached to a lease that did not exist. Other attachments have an empty value.
    /// </summary>
    public static ReadOnlySpan<byte> WithoutLease => [1];

    public static void Write(ByteWriter target, long lease, ReadOnlySpan<byte> attached = default)
    {
        target.Int64BigEndian(lease);
        target.Bytes(attached);
    }

    /// <summary>The key that sorts before all attachments of a lease.</summary>
    public static byte[] Of(long lease)
    {
        var key = new byte[Length];
        Write(key, lease);
        return key;
    }

    public static void Write(Span<byte> target, long lease) => BinaryPrimitives.WriteInt64BigEndian(target, lease);

    /// <summary>The first key after all attachments of a lease; null if there can be none.</summary>
    public static byte[]? After(long lease)
    {
        // Ids are ordered as bytes, so -1 is the last one.
        if (lease == -1)
        {
            return null;
        }

        var key = new byte[Length];
        BinaryPrimitives.WriteInt64BigEndian(key, lease + 1);
        return key;
    }

    public static long Id(ReadOnlySpan<byte> key) => BinaryPrimitives.ReadInt64BigEndian(key);
}
