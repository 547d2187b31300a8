namespace Granary.Replication.Raft.Log;

/// <summary>An entry of the Raft log. Its payload must not be modified.</summary>
public sealed record RaftEntry(TermNumber Term, EntryKind Kind, ReadOnlyMemory<byte> Payload)
{
    private const int OverheadBytes = 128;

    /// <summary>The approximate memory that the entry occupies in a log.</summary>
    public long SizeBytes => Payload.Length + OverheadBytes;
}
