namespace Granary.Replication.Raft.Storage;

/// <summary>An entry of the Raft log. Its payload must not be modified.</summary>
public sealed record RaftEntry(long Term, EntryKind Kind, ReadOnlyMemory<byte> Payload);
