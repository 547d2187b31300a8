using System.Buffers.Binary;
using Google.Protobuf;
using Granary.Replication.Raft.Wire;
using Granary.Storage.Binary;

namespace Granary.Replication.Raft.Storage;

/// <summary>The payloads of data entries: a group of log records, or a new cluster state. An empty payload is neither.</summary>
/// <remarks>Raft's indexes also count its own entries, so a group names the indexes of its records. Each record follows with its length.</remarks>
internal static class EntryPayload
{
    public const int GroupHeaderBytes = 17;

    private const byte GroupType = 1;
    private const byte StateType = 2;

    public static byte[] OfGroup(long first, long last, ReadOnlySpan<byte> records)
    {
        var payload = GC.AllocateUninitializedArray<byte>(GroupHeaderBytes + records.Length);
        payload[0] = GroupType;
        BinaryPrimitives.WriteInt64BigEndian(payload.AsSpan(1), first);
        BinaryPrimitives.WriteInt64BigEndian(payload.AsSpan(1 + sizeof(long)), last);
        records.CopyTo(payload.AsSpan(GroupHeaderBytes));
        return payload;
    }

    public static byte[] OfState(ClusterState state) => [StateType, .. state.ToByteArray()];

    /// <summary>The indexes of the entry's first and last record; null if it has none.</summary>
    public static (long First, long Last)? GroupOf(RaftEntry entry) => TypeOf(entry) == GroupType && new ByteReader(entry.Payload.Span[1..]) is var reader
        ? (reader.Int64BigEndian(), reader.Int64BigEndian())
        : null;

    public static ByteReader RecordsOf(RaftEntry entry) => new(entry.Payload.Span[GroupHeaderBytes..]);

    public static ClusterState? StateOf(RaftEntry entry) => TypeOf(entry) == StateType ? ClusterState.Parser.ParseFrom(entry.Payload.Span[1..]) : null;

    /// <summary>The summary of a base. That of a log which has received nothing has no cluster.</summary>
    public static LogSummary SummaryOf(LogBase last) => LogSummary.Parser.ParseFrom(last.Summary.Span);

    private static byte TypeOf(RaftEntry entry) => entry.Kind != EntryKind.Data || entry.Payload.IsEmpty ? (byte)0
        : entry.Payload.Span[0] is var type && type is GroupType or StateType ? type
        : throw new InvalidDataException($"a Raft entry has the unknown type {type}: a newer release wrote it");
}
