using Granary.Replication.Raft.Log;

namespace Granary.Replication.Raft.Consensus;

/// <summary>The response to a <see cref="RaftRequest"/>.</summary>
/// <param name="Term">The responder's term.</param>
/// <param name="IsAccepted">Whether the vote was granted, or the entries or the snapshot are durable.</param>
/// <param name="LastPossibleMatch">For rejected entries, the index from which the leader should retry.</param>
/// <param name="Committed">For a pre-vote, the last entry that the responder knew to be committed before it read its term.</param>
public readonly record struct RaftResponse(
    TermNumber Term, bool IsAccepted, RaftIndex LastPossibleMatch = default, (RaftIndex Index, TermNumber Term) Committed = default);
