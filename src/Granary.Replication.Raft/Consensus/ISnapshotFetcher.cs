using Granary.Replication.Raft.Log;

namespace Granary.Replication.Raft.Consensus;

/// <summary>Brings the state machine past entries that the leader has trimmed. The state travels outside Raft.</summary>
/// <remarks>
/// The source must not trim its log past the transferred state until the member has acknowledged a base. Otherwise a transfer that takes longer than the
/// interval between two trims would be repeated forever.
/// </remarks>
public interface ISnapshotFetcher
{
    /// <summary>
    /// Returns whether the state machine durably has everything up to a base. If not, it starts fetching a later state from a member, unless it is already
    /// doing so. It must not block; the leader asks again with each heartbeat.
    /// </summary>
    bool HasOrFetches(SnapshotMetadata snapshot, ulong member);
}
