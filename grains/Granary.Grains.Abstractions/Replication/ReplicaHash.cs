namespace Granary.Grains.Replication;

/// <summary>The hash of a replica at one revision.</summary>
/// <param name="MemberId">The member that owns the replica.</param>
/// <param name="Hash">The hash of its key-values. It is equal for replicas with the same key-values and the same compacted
/// revision.</param>
/// <param name="CompactedRevision">The replica's compacted revision.</param>
[GenerateSerializer, Immutable, Alias("Granary.ReplicaHash")]
public sealed record ReplicaHash([property: Id(0)] ulong MemberId, [property: Id(1)] uint Hash, [property: Id(2)] long CompactedRevision);
