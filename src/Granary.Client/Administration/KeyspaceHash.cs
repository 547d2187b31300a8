using Granary.Protos;

namespace Granary.Client;

/// <summary>
/// A hash of one member's key-values. Members with the same data report the same <paramref name="Hash"/> if <paramref name="Revision"/> and
/// <paramref name="CompactRevision"/> are also equal. Hashes from etcd and from Granary are not comparable.
/// </summary>
/// <param name="MemberId">The ID of the member that computed the hash.</param>
/// <param name="Hash">The hash.</param>
/// <param name="Revision">The revision that was hashed.</param>
/// <param name="CompactRevision">The revision of the member's last compaction, or -1 or 0 if there was none.</param>
public sealed record KeyspaceHash(ulong MemberId, uint Hash, long Revision, long CompactRevision)
{
    // etcd before 3.6 does not report which revision it hashed.
    internal static KeyspaceHash Of(HashKVResponse response, long requestedRevision) => new(
        response.Header.MemberId,
        response.Hash,
        response.HashRevision != 0 ? response.HashRevision : requestedRevision != 0 ? requestedRevision : response.Header.Revision,
        response.CompactRevision);
}
