namespace Granary.Replication.Raft.Log;

/// <summary>The content of a Raft entry. The values are stored.</summary>
public enum EntryKind : byte
{
    /// <summary>Input for the state machine. The library's own entries, such as the one that starts a term, have an empty payload.</summary>
    Data = 1,

    /// <summary>The complete new <see cref="VoterSet"/>. It takes effect when it is committed.</summary>
    Voters = 2,
}
