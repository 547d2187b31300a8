namespace Granary.Replication.Raft.Stores;

/// <summary>A planned move between two members. An added replica has the source 0, and a removed one the target 0.</summary>
internal readonly record struct ReplicaMove(string Store, ulong From, ulong To);
