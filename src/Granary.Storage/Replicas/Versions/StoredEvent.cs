using System.Buffers.Binary;
using Google.Protobuf;
using Granary.Storage.Binary;

namespace Granary.Storage.Replicas.Versions;

/// <summary>
/// A stored change: its revision, its key, and which version it superseded. If that version is small, it follows these fields. It is thus written once,
/// appended in revision order, and found from its key through a <see cref="VersionChainCodec"/> chain.
/// </summary>
public readonly record struct StoredEvent(long Revision, int Sub, bool IsDelete, ByteString ChangedKey, long PreviousModRevision)
{
    // The flags of the first byte.
    private const byte Deletes = 1;
    private const byte IsInHistory = 2;

    /// <summary>The mod revision in the key of the history entry whose newest version this event superseded; 0 if there is none.</summary>
    internal long HistoryRevision { get; init; }

    /// <summary>Whether the superseded version is stored with the event.</summary>
    internal bool HasPrevious { get; init; }

    internal static byte[] Key(long revision, int sub)
    {
        var key = new byte[12];
        BinaryPrimitives.WriteInt64BigEndian(key, revision);
        BinaryPrimitives.WriteInt32BigEndian(key.AsSpan(8), sub);
        return key;
    }

    internal static long RevisionOf(ReadOnlySpan<byte> key) => BinaryPrimitives.ReadInt64BigEndian(key);

    /// <summary>Writes everything except the superseded version, which the caller appends.</summary>
    internal static void Write(ByteWriter target, bool isDelete, long previousModRevision, long historyRevision, ReadOnlySpan<byte> key)
    {
        target.Byte((byte)((isDelete ? Deletes : 0) | (historyRevision != 0 ? IsInHistory : 0)));
        target.Varint(previousModRevision);
        if (historyRevision != 0)
        {
            target.Varint(historyRevision);
        }

        target.LengthAndBytes(key);
    }

    /// <summary>Returns the key that changed.</summary>
    internal static ReadOnlySpan<byte> ReadKey(ReadOnlySpan<byte> value) => Read(value, out _, out _, out _);

    /// <summary>The superseded version in the encoding of <see cref="KeyValueCodec"/>; empty if there was none, or if it is in history.</summary>
    internal static ReadOnlySpan<byte> ReadPrevious(ReadOnlySpan<byte> value)
    {
        Read(value, out _, out _, out var previous);
        return previous;
    }

    /// <summary>Decodes the event without copying.</summary>
    /// <returns>Returns the key that changed.</returns>
    internal static ReadOnlySpan<byte> Read(ReadOnlySpan<byte> value, out bool isDelete, out long previousModRevision, out ReadOnlySpan<byte> previous) =>
        Read(value, out isDelete, out previousModRevision, out _, out previous);

    internal static StoredEvent Read(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        var changed = Read(value, out var isDelete, out var previousModRevision, out var historyRevision, out var previous);
        return new StoredEvent(
            RevisionOf(key), BinaryPrimitives.ReadInt32BigEndian(key[8..]), isDelete, ByteString.CopyFrom(changed), previousModRevision)
        {
            HistoryRevision = historyRevision,
            HasPrevious = !previous.IsEmpty,
        };
    }

    private static ReadOnlySpan<byte> Read(
        ReadOnlySpan<byte> value, out bool isDelete, out long previousModRevision, out long historyRevision, out ReadOnlySpan<byte> previous)
    {
        var reader = new ByteReader(value);
        var kind = reader.Byte();
        isDelete = (kind & Deletes) != 0;
        previousModRevision = reader.Varint();
        historyRevision = (kind & IsInHistory) != 0 ? reader.Varint() : 0;
        var key = reader.LengthAndBytes();
        previous = reader.Rest;
        return key;
    }
}
