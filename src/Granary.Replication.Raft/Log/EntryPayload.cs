using System.Buffers.Binary;
using Google.Protobuf;
using Granary.Replication.Raft.Wire;
using Granary.Storage.Binary;

namespace Granary.Replication.Raft.Log;

/// <summary>The payloads of data entries: a group of log records, or a new cluster state. An empty payload is neither.</summary>
/// <remarks>Raft's indexes also count its own entries, so a group names the indexes of its records. Each record follows with its length.</remarks>
internal static class EntryPayload
{
    public const int GroupHeaderBytes = 17;

    private const byte GroupType = 1;
    private const byte StateType = 2;

    /// <param name="first">The index of the first record.</param>
    /// <param name="bytes">The records, without their lengths.</param>
    /// <param name="records">Where each record is in those bytes.</param>
    public static byte[] OfGroup(RecordIndex first, ReadOnlySpan<byte> bytes, List<Range> records)
    {
        var size = GroupHeaderBytes;
        foreach (var record in records)
        {
            var length = bytes[record].Length;
            size += CodedOutputStream.ComputeLengthSize(length) + length;
        }

        var payload = GC.AllocateUninitializedArray<byte>(size);
        payload[0] = GroupType;
        BinaryPrimitives.WriteInt64BigEndian(payload.AsSpan(1), first.Value);
        BinaryPrimitives.WriteInt64BigEndian(payload.AsSpan(1 + sizeof(long)), first.Value + records.Count - 1);
        var rest = payload.AsSpan(GroupHeaderBytes);
        foreach (var range in records)
        {
            var record = bytes[range];
            rest = rest[ByteWriter.WriteVarint(rest, record.Length)..];
            record.CopyTo(rest);
            rest = rest[record.Length..];
        }

        return payload;
    }

    public static byte[] OfState(ClusterState state) => [StateType, .. state.ToByteArray()];

    /// <summary>The indexes of the entry's first and last record; null if it has none.</summary>
    public static (RecordIndex First, RecordIndex Last)? GroupOf(RaftEntry entry)
    {
        if (TypeOf(entry) != GroupType)
        {
            return null;
        }

        var reader = new ByteReader(entry.Payload.Span[1..]);
        var first = new RecordIndex(reader.Int64BigEndian());
        var last = new RecordIndex(reader.Int64BigEndian());
        return (first, last);
    }

    public static ByteReader RecordsOf(RaftEntry entry) => new(entry.Payload.Span[GroupHeaderBytes..]);

    public static ClusterState? StateOf(RaftEntry entry) => TypeOf(entry) == StateType ? ClusterState.Parser.ParseFrom(entry.Payload.Span[1..]) : null;

    /// <summary>The summary of a base. That of a log which has received nothing has no cluster.</summary>
    public static LogSummary SummaryOf(SnapshotMetadata last) => LogSummary.Parser.ParseFrom(last.Summary.Span);

    /// <summary>The last record in the entries that a base replaces.</summary>
    public static RecordIndex LastRecordOf(SnapshotMetadata last) => new(SummaryOf(last).LastRecord);

    private static byte TypeOf(RaftEntry entry)
    {
        if (entry.Kind != EntryKind.Data || entry.Payload.IsEmpty)
        {
            return 0;
        }

        var type = entry.Payload.Span[0];
        return type is GroupType or StateType
            ? type
            : throw new InvalidDataException($"a Raft entry has the unknown type {type}: a newer release wrote it");
    }
}
