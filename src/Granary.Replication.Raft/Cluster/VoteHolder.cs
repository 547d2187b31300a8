namespace Granary.Replication.Raft.Cluster;

/// <summary>A member that votes, or is expected to.</summary>
/// <param name="IsFit">For a voter, whether it responds. Otherwise, whether it has caught up and applies the log.</param>
/// <param name="IsDispensable">Whether it may lose its vote while it does not respond.</param>
internal sealed record VoteHolder(ulong Id, bool Votes, bool IsFit, bool IsDispensable);
