using System.Buffers.Binary;
using Granary.Files;

namespace Granary.Log.Segments;

/// <summary>
/// The header of a group: the records that one flush makes durable. A group is atomic: either complete or absent.
/// <code>
/// 0 crc32c of the header, u32     8  index of the first record, u64     20 number of records, u32
/// 4 crc32c of the body, u32       16 bytes of the body, u32             24 the body: per record u32 length and payload
/// </code>
/// A group starts at a multiple of 8. A group with zero records is the clean shutdown marker.
/// <para>
/// Checksums cover groups rather than single records because a power loss may persist any subset of one write's sectors.
/// With a checksum per record, an intact record after a torn one would look like damage in the middle of the log,
/// although nothing acknowledged was lost. A group is written only after the previous one has been flushed, so the
/// header of a later group alone proves that an invalid group was once durable. That is why the header has its own
/// checksum: it remains proof even if its body is torn.
/// </para>
/// Both checksums are seeded with the log's ID and cover the index, so stale content of a recycled segment never passes as new.
/// </summary>
internal readonly record struct GroupHeader(uint BodyCrc, long FirstIndex, int BodyBytes, int Records)
{
    public const int Bytes = 24;
    public const int Alignment = 8;
    public const int RecordLengthBytes = sizeof(uint);

    private const int BodyCrcOffset = 4;
    private const int FirstIndexOffset = 8;
    private const int BodyBytesOffset = 16;
    private const int RecordsOffset = 20;

    public long GroupBytes => BytesOfGroup(BodyBytes);

    public bool IsEndMark => Records == 0;

    public static long BytesOfGroup(long bodyBytes) => (Bytes + bodyBytes + Alignment - 1) / Alignment * Alignment;

    public static long RecordBytes(long payloadBytes) => RecordLengthBytes + payloadBytes;

    /// <summary>The seed of a log's group checksums.</summary>
    public static uint Seed(Guid logId)
    {
        Span<byte> bytes = stackalloc byte[16];
        logId.TryWriteBytes(bytes);
        return Crc32C.Compute(bytes);
    }

    /// <summary>Writes the header in front of a body that is already in place in <paramref name="group"/>.</summary>
    public static void Seal(Span<byte> group, uint seed, long firstIndex, int bodyBytes, int records)
    {
        BinaryPrimitives.WriteInt64LittleEndian(group[FirstIndexOffset..], firstIndex);
        BinaryPrimitives.WriteInt32LittleEndian(group[BodyBytesOffset..], bodyBytes);
        BinaryPrimitives.WriteInt32LittleEndian(group[RecordsOffset..], records);
        var bodyCrc = Crc32C.Continue(Crc32C.Continue(seed, group[FirstIndexOffset..Bytes]), group.Slice(Bytes, bodyBytes));
        BinaryPrimitives.WriteUInt32LittleEndian(group[BodyCrcOffset..], bodyCrc);
        BinaryPrimitives.WriteUInt32LittleEndian(group, Crc32C.Continue(seed, group[BodyCrcOffset..Bytes]));
    }

    /// <summary>
    /// Writes the flush marker: a valid header with a wrong body checksum. To a reader it is a torn group, so it adds nothing to the log,
    /// but proves that the records before <paramref name="nextIndex"/> were durable.
    /// </summary>
    public static void SealFlushMarker(Span<byte> marker, uint seed, long nextIndex)
    {
        Seal(marker, seed, nextIndex, bodyBytes: 0, records: 0);
        marker[BodyCrcOffset] ^= 0xff;
        BinaryPrimitives.WriteUInt32LittleEndian(marker, Crc32C.Continue(seed, marker[BodyCrcOffset..Bytes]));
    }

    /// <summary>Reads a header of the log with this <paramref name="seed"/>, of a group that fits into <paramref name="space"/>.</summary>
    public static bool TryRead(ReadOnlySpan<byte> bytes, uint seed, long space, out GroupHeader header)
    {
        header = new GroupHeader(
            BinaryPrimitives.ReadUInt32LittleEndian(bytes[BodyCrcOffset..]),
            BinaryPrimitives.ReadInt64LittleEndian(bytes[FirstIndexOffset..]),
            BinaryPrimitives.ReadInt32LittleEndian(bytes[BodyBytesOffset..]),
            BinaryPrimitives.ReadInt32LittleEndian(bytes[RecordsOffset..]));
        return header.FirstIndex > 0
            && header.BodyBytes >= 0
            && header.GroupBytes <= space
            && header.Records >= 0
            && (long)header.Records * RecordLengthBytes <= header.BodyBytes
            && BinaryPrimitives.ReadUInt32LittleEndian(bytes) == Crc32C.Continue(seed, bytes[BodyCrcOffset..Bytes]);
    }

    /// <param name="group">The header's own bytes and the body.</param>
    /// <param name="seed">See <see cref="Seed"/>.</param>
    public bool HasIntactBody(ReadOnlySpan<byte> group, uint seed)
    {
        var body = group.Slice(Bytes, BodyBytes);
        return Crc32C.Continue(Crc32C.Continue(seed, group[FirstIndexOffset..Bytes]), body) == BodyCrc && HoldsItsRecords(body);
    }

    private bool HoldsItsRecords(ReadOnlySpan<byte> body)
    {
        for (var record = 0; record < Records; record++)
        {
            if (body.Length < RecordLengthBytes || NextRecordBytes(body) > body.Length - RecordLengthBytes)
            {
                return false;
            }

            body = body[(RecordLengthBytes + (int)NextRecordBytes(body))..];
        }

        return body.IsEmpty;
    }

    private static uint NextRecordBytes(ReadOnlySpan<byte> body) => BinaryPrimitives.ReadUInt32LittleEndian(body);
}
