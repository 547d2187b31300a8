using Granary.Client.Connections;
using Granary.Protos.Admin;

namespace Granary.Client;

/// <summary>Implements the administration of ranges, usage and limits on top of the client's calls.</summary>
internal sealed class KeyspaceAdministration(ICalls calls) : IKeyspaceAdministration
{
    public Task<RangeListResponse> ListRangesAsync(CancellationToken cancellationToken) =>
        calls.Invoke(KeyspaceMethods.RangeList, new RangeListRequest(), cancellationToken);

    // The key is copied, because a server in this process retains it.
    public Task SplitRangeAsync(Bytes key, CancellationToken cancellationToken) =>
        calls.Invoke(
            KeyspaceMethods.RangeSplit, new RangeSplitRequest { Key = Google.Protobuf.ByteString.CopyFrom(key.Span) }, cancellationToken);

    public Task MergeRangeAsync(Bytes key, CancellationToken cancellationToken) =>
        calls.Invoke(KeyspaceMethods.RangeMerge, new RangeMergeRequest { Key = key.Wrapped }, cancellationToken);

    public Task<UsageResponse> GetUsageAsync(UsageRequest? request, CancellationToken cancellationToken) =>
        calls.Invoke(KeyspaceMethods.Usage, request ?? new UsageRequest(), cancellationToken);

    public async Task<IReadOnlyList<LimitStatus>> ListLimitsAsync(CancellationToken cancellationToken) =>
        (await calls.Invoke(KeyspaceMethods.LimitList, new LimitListRequest(), cancellationToken).ConfigureAwait(false)).Limits;

    public Task SetQuotaAsync(Bytes prefix, long maxBytes, long maxKeys, CancellationToken cancellationToken) =>
        calls.Invoke(
            KeyspaceMethods.LimitSet,
            new LimitSetRequest { Limit = new Limit { Prefix = prefix.Wrapped, MaxBytes = maxBytes, MaxKeys = maxKeys } },
            cancellationToken);

    public Task RemoveQuotaAsync(Bytes prefix, CancellationToken cancellationToken) =>
        calls.Invoke(KeyspaceMethods.LimitRemove, new LimitRemoveRequest { Prefix = prefix.Wrapped }, cancellationToken);

    public Task SetRateLimitAsync(string user, long maxRequestsPerSecond, CancellationToken cancellationToken) =>
        calls.Invoke(
            KeyspaceMethods.LimitSet,
            new LimitSetRequest { Limit = new Limit { User = user, MaxRequestsPerSecond = maxRequestsPerSecond } },
            cancellationToken);

    public Task RemoveRateLimitAsync(string user, CancellationToken cancellationToken) =>
        calls.Invoke(KeyspaceMethods.LimitRemove, new LimitRemoveRequest { User = user }, cancellationToken);
}
