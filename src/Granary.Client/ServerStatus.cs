using Granary.Protos;

namespace Granary.Client;

/// <summary>The status of a server.</summary>
/// <param name="Version">The etcd version that the server reports.</param>
/// <param name="MemberId">The server's member ID.</param>
/// <param name="LeaderId">The member ID of the leader, or 0 if no leader is known.</param>
/// <param name="Term">The current leader term.</param>
/// <param name="Revision">The revision of the store.</param>
/// <param name="DatabaseBytes">The size of the store, in bytes.</param>
/// <param name="DatabaseBytesInUse">
/// The number of those bytes in use. <see cref="IGranaryAdministration.DefragmentAsync(CancellationToken)"/> reclaims the rest.
/// </param>
/// <param name="QuotaBytes">
/// The storage quota in bytes, or 0 if the server does not report one: etcd before 3.6, or a server started without a quota.
/// </param>
/// <param name="IsLearner">Whether the server is a learner.</param>
/// <param name="Errors">The errors and alarms that the server reports.</param>
public sealed record ServerStatus(
    string Version,
    ulong MemberId,
    ulong LeaderId,
    ulong Term,
    long Revision,
    long DatabaseBytes,
    long DatabaseBytesInUse,
    long QuotaBytes,
    bool IsLearner,
    IReadOnlyList<string> Errors)
{
    internal static ServerStatus Of(StatusResponse response) => new(
        response.Version,
        response.Header.MemberId,
        response.Leader,
        response.RaftTerm,
        response.Header.Revision,
        response.DbSize,
        response.DbSizeInUse,
        response.DbSizeQuota,
        response.IsLearner,
        [.. response.Errors]);
}
