namespace Granary.Replication.Raft.Log;

/// <summary>The result of a read from the log.</summary>
/// <param name="Snapshot">The log's base if the first requested entry has been trimmed. There are no entries then.</param>
/// <param name="Entries">Consecutive entries.</param>
public readonly record struct LogSlice(SnapshotMetadata? Snapshot, IReadOnlyList<RaftEntry> Entries);
