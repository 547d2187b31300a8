namespace Granary.Replication.Raft.Log;

/// <summary>The last entry that the log no longer holds. The state machine has everything up to it, so it also describes a snapshot.</summary>
/// <param name="Index">The entry's index.</param>
/// <param name="Term">The entry's term.</param>
/// <param name="Voters">The voters as of that entry.</param>
public sealed record SnapshotMetadata(RaftIndex Index, TermNumber Term, VoterSet Voters)
{
    /// <summary>The base of a member that has not received anything yet.</summary>
    public static SnapshotMetadata None { get; } = new(0, 0, new VoterSet([]));

    /// <summary>What the state machine needs to know about the trimmed entries, apart from its snapshot. Raft stores and sends it, but does not read it.</summary>
    public ReadOnlyMemory<byte> Summary { get; init; }
}
