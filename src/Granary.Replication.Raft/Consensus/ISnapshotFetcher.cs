using Granary.Replication.Raft.Log;

namespace Granary.Replication.Raft.Consensus;

/// <summary>Brings the state machine past entries that the leader has trimmed. The state travels outside Raft.</summary>
public interface ISnapshotFetcher
{
    /// <summary>
    /// Returns whether the state machine durably has everything up to a base. If not, it starts fetching a later state from a member, unless it is already
    /// doing so. It must not block; the leader asks again with each heartbeat.
    /// </summary>
    bool HasOrFetches(SnapshotMetadata snapshot, ulong member);
}
