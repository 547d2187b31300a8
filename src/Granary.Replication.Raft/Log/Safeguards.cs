namespace Granary.Replication.Raft.Log;

/// <summary>
/// The safety rules that this project adds to the consensus library. All are always in force. Only tests disable one, to show that their checks notice.
/// </summary>
[Flags]
internal enum Safeguards
{
    /// <summary>A follower acknowledges entries only after it has flushed them.</summary>
    FollowerFlush = 1,

    /// <summary>A follower cuts its log only where the terms conflict.</summary>
    CutOnlyAtConflict = 2,

    /// <summary>The leader commits an entry only after it has flushed it.</summary>
    LeaderFlush = 4,

    /// <summary>The log rejects a proposal of a term that is over.</summary>
    ProposalTerm = 8,

    /// <summary>A read requires the leader lease.</summary>
    LeaderLease = 16,

    /// <summary>A process grants no vote for one election timeout after its start.</summary>
    StartPromise = 32,

    /// <summary>The acknowledgement of a snapshot or of a shortened batch does not count toward the commit index.</summary>
    PartialAcknowledgement = 64,

    All = 127,
}
