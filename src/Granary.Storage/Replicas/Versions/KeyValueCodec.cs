using Google.Protobuf;
using Granary.Protos;
using Granary.Storage.Binary;

namespace Granary.Storage.Replicas.Versions;

/// <summary>
/// The stored encoding of a key-value: create revision, mod revision, version, lease and the sub-revision of its put as varints, then the value. The key
/// is stored separately.
/// </summary>
internal static class KeyValueCodec
{
    public static void Write(ByteWriter target, KeyValue keyValue, int sub)
    {
        target.Varint(keyValue.CreateRevision);
        target.Varint(keyValue.ModRevision);
        target.Varint(keyValue.Version);
        target.Varint(keyValue.Lease);
        target.Varint(sub);
        target.Bytes(keyValue.Value.Span);
    }

    public static KeyValue Read(ReadOnlySpan<byte> stored, ByteString key, bool withValue = true)
    {
        var reader = new ByteReader(stored);
        var keyValue = new KeyValue
        {
            Key = key,
            CreateRevision = reader.Varint(),
            ModRevision = reader.Varint(),
            Version = reader.Varint(),
            Lease = reader.Varint(),
        };
        reader.Varint();
        if (withValue && !reader.IsAtEnd)
        {
            // Clearing a large array first would take as long as the copy.
            var value = GC.AllocateUninitializedArray<byte>(reader.Rest.Length);
            reader.Rest.CopyTo(value);
            keyValue.Value = UnsafeByteOperations.UnsafeWrap(value);
        }

        return keyValue;
    }

    /// <summary>Returns null if nothing is stored, or a version with another mod revision.</summary>
    public static KeyValue? ReadIfAt(ReadOnlySpan<byte> stored, ByteString key, long modRevision, bool withValue = true) =>
        !stored.IsEmpty && ReadModRevision(stored) == modRevision ? Read(stored, key, withValue) : null;

    /// <summary>Reads the revision and sub-revision of the put.</summary>
    public static (long ModRevision, int Sub) ReadRevisions(ReadOnlySpan<byte> stored)
    {
        var reader = new ByteReader(stored);
        reader.Varint();
        var modRevision = reader.Varint();
        reader.Varint();
        reader.Varint();
        return (modRevision, (int)reader.Varint());
    }

    public static int ValueLength(ReadOnlySpan<byte> stored)
    {
        var reader = new ByteReader(stored);
        reader.Varint();
        reader.Varint();
        reader.Varint();
        reader.Varint();
        reader.Varint();
        return reader.Rest.Length;
    }

    public static long ReadCreateRevision(ReadOnlySpan<byte> stored) => new ByteReader(stored).Varint();

    public static long ReadModRevision(ReadOnlySpan<byte> stored)
    {
        var reader = new ByteReader(stored);
        reader.Varint();
        return reader.Varint();
    }

    public static (long ModRevision, long Lease) ReadModRevisionAndLease(ReadOnlySpan<byte> stored)
    {
        var reader = new ByteReader(stored);
        reader.Varint();
        var modRevision = reader.Varint();
        reader.Varint();
        return (modRevision, reader.Varint());
    }
}
