namespace Granary.Replication.Raft.Stores;

/// <summary>What repair does about a store that lacks a replica.</summary>
/// <param name="Text">The decision and its reason. It changes only when the decision does, so it can be logged on each change.</param>
/// <param name="Moves">The moves to start now; none if repair waits or cannot help.</param>
internal sealed record RepairStep(string Text, params IReadOnlyList<ReplicaMove> Moves);
