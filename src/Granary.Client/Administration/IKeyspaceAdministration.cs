using Granary.Protos.Admin;

namespace Granary.Client;

/// <summary>Administers key ranges, usage and limits. Reports are the messages of Granary's <c>KeyspaceAdmin</c> service, which document their fields.</summary>
/// <remarks>
/// Every method throws <see cref="GranaryException"/> if the server rejects the request or does not respond in time; etcd rejects all as unimplemented. When
/// authentication is enabled, all but <see cref="GetUsageAsync"/> and <see cref="ListLimitsAsync"/> require the <c>root</c> role.
/// </remarks>
public interface IKeyspaceAdministration
{
    /// <summary>Lists the key ranges with their sizes and request rates.</summary>
    Task<RangeListResponse> ListRangesAsync(CancellationToken cancellationToken = default);

    /// <summary>Starts a range at a key. The server never removes that boundary by itself.</summary>
    Task SplitRangeAsync(Bytes key, CancellationToken cancellationToken = default);

    /// <summary>Merges the range that starts at a key with the previous one.</summary>
    Task MergeRangeAsync(Bytes key, CancellationToken cancellationToken = default);

    /// <summary>Reports the size and load of the keys that the caller may read, by prefix.</summary>
    /// <param name="request">The prefix, depth and order; null for the largest top-level prefixes.</param>
    /// <param name="cancellationToken">A token that cancels the request.</param>
    Task<UsageResponse> GetUsageAsync(UsageRequest? request = null, CancellationToken cancellationToken = default);

    /// <summary>Lists the limits that the caller may see, with the usage of each quota.</summary>
    Task<IReadOnlyList<LimitStatus>> ListLimitsAsync(CancellationToken cancellationToken = default);

    /// <summary>Sets or replaces the quota of a prefix. At least one maximum is required.</summary>
    /// <param name="prefix">The prefix; empty for the whole keyspace.</param>
    /// <param name="maxBytes">The maximum bytes of its current keys and values; 0 for none.</param>
    /// <param name="maxKeys">The maximum number of its keys; 0 for none.</param>
    /// <param name="cancellationToken">A token that cancels the request.</param>
    Task SetQuotaAsync(Bytes prefix, long maxBytes = 0, long maxKeys = 0, CancellationToken cancellationToken = default);

    /// <summary>Removes the quota of a prefix.</summary>
    Task RemoveQuotaAsync(Bytes prefix, CancellationToken cancellationToken = default);

    /// <summary>Limits the requests per second that each member serves for a user.</summary>
    Task SetRateLimitAsync(string user, long maxRequestsPerSecond, CancellationToken cancellationToken = default);

    /// <summary>Removes the request rate limit of a user.</summary>
    Task RemoveRateLimitAsync(string user, CancellationToken cancellationToken = default);
}
