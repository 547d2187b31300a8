namespace Granary.Client;

/// <summary>A client for a store that implements the etcd v3 API. All members are thread-safe.</summary>
/// <remarks>
/// <para>
/// Reads and idempotent requests are retried on the next endpoint until one responds or the call times out. Other writes are retried only
/// if they certainly were not applied.
/// </para>
/// <para>
/// Every method throws <see cref="GranaryException"/> if the server rejects the request or does not respond in time, and
/// <see cref="OperationCanceledException"/> if the caller cancels it.
/// </para>
/// </remarks>
/// <example>
/// <code>
/// await client.PutAsync("config/color", "blue");
/// var range = await client.RangeAsync(KeyRange.Prefix("config/"));
/// foreach (var keyValue in range.KeyValues)
/// {
///     Console.WriteLine($"{keyValue.Key} = {keyValue.Value}");
/// }
/// </code>
/// </example>
public interface IGranaryClient : IAsyncDisposable
{
    /// <summary>Reads one key. Returns null if the key does not exist.</summary>
    Task<KeyValue?> GetAsync(Bytes key, CancellationToken cancellationToken = default);

    /// <summary>Reads the key-values in a range.</summary>
    /// <exception cref="CompactedException">The requested revision has been compacted.</exception>
    Task<RangeResult> RangeAsync(KeyRange range, RangeOptions? options = null, CancellationToken cancellationToken = default);

    /// <summary>Enumerates a range of any size in key order. It is read in pages, all at the same revision.</summary>
    /// <param name="range">The key range.</param>
    /// <param name="revision">The revision to read, or 0 for the latest.</param>
    /// <param name="pageSize">The maximum number of key-values per request.</param>
    /// <param name="cancellationToken">A token that cancels the enumeration.</param>
    /// <exception cref="CompactedException">The revision was compacted before or during the enumeration.</exception>
    IAsyncEnumerable<KeyValue> EnumerateAsync(KeyRange range, long revision = 0, int pageSize = 1000, CancellationToken cancellationToken = default);

    /// <summary>Creates or updates a key.</summary>
    Task<PutResult> PutAsync(Bytes key, Bytes value, PutOptions? options = null, CancellationToken cancellationToken = default);

    /// <summary>Deletes the keys in a range.</summary>
    Task<DeleteResult> DeleteAsync(KeyRange range, DeleteOptions? options = null, CancellationToken cancellationToken = default);

    /// <summary>Starts building a transaction. <see cref="Txn.CommitAsync(CancellationToken)"/> executes it.</summary>
    Txn Txn();

    /// <summary>Discards the history before a revision.</summary>
    /// <param name="revision">The oldest revision that remains readable.</param>
    /// <param name="waitForRemoval">Whether to wait until the history has been physically removed.</param>
    /// <param name="cancellationToken">A token that cancels the request.</param>
    /// <exception cref="CompactedException">The revision has already been compacted.</exception>
    Task CompactAsync(long revision, bool waitForRemoval = false, CancellationToken cancellationToken = default);

    /// <summary>
    /// Watches a range. Each change is delivered exactly once and in revision order, and a revision is never split across updates. After a
    /// lost connection or a server failure the watch resumes automatically, on another endpoint if necessary.
    /// </summary>
    /// <exception cref="CompactedException">
    /// The next change has been compacted. Read the range again, and watch from the revision after that read.
    /// </exception>
    /// <example>
    /// <code>
    /// var range = KeyRange.Prefix("jobs/");
    /// var current = await client.RangeAsync(range);
    /// await foreach (var update in client.WatchAsync(range, new WatchOptions { StartRevision = current.Revision + 1 }))
    /// {
    ///     foreach (var change in update.Events)
    ///     {
    ///         Console.WriteLine(change.IsDeletion ? $"deleted {change.Key}" : $"put {change.Key}");
    ///     }
    /// }
    /// </code>
    /// </example>
    IAsyncEnumerable<WatchUpdate> WatchAsync(KeyRange range, WatchOptions? options = null, CancellationToken cancellationToken = default);

    /// <summary>Grants a lease and keeps it alive until it is disposed of.</summary>
    /// <param name="timeToLive">The TTL, rounded up to whole seconds.</param>
    /// <param name="cancellationToken">A token that cancels the request.</param>
    /// <exception cref="LeaseLostException">The response took so long that the lease has already expired.</exception>
    /// <example>
    /// <code>
    /// await using var lease = await client.GrantLeaseAsync(TimeSpan.FromSeconds(10));
    /// await client.PutAsync("services/api/1", "10.0.0.1:8080", new PutOptions { LeaseId = lease.Id });
    /// </code>
    /// </example>
    Task<GranaryLease> GrantLeaseAsync(TimeSpan timeToLive, CancellationToken cancellationToken = default);

    /// <summary>
    /// Grants a lease that is not kept alive automatically. Unless <see cref="RenewLeaseAsync"/> renews it, it expires after its TTL and
    /// its keys are deleted.
    /// </summary>
    /// <param name="timeToLive">The TTL, rounded up to whole seconds. The server may grant a slightly longer one.</param>
    /// <param name="cancellationToken">A token that cancels the request.</param>
    /// <returns>The ID of the lease.</returns>
    Task<long> GrantExpiringLeaseAsync(TimeSpan timeToLive, CancellationToken cancellationToken = default);

    /// <summary>Renews a lease for its full TTL.</summary>
    /// <returns>The TTL, or null if the lease no longer exists.</returns>
    Task<TimeSpan?> RenewLeaseAsync(long leaseId, CancellationToken cancellationToken = default);

    /// <summary>Revokes a lease and deletes the keys attached to it.</summary>
    /// <returns>
    /// Whether the lease existed. False is also possible if an earlier attempt of this call revoked it and its response was lost.
    /// </returns>
    Task<bool> RevokeLeaseAsync(long leaseId, CancellationToken cancellationToken = default);

    /// <summary>Returns the status of a lease, or null if the lease does not exist.</summary>
    Task<LeaseStatus?> GetLeaseAsync(long leaseId, bool withKeys = false, CancellationToken cancellationToken = default);

    /// <summary>Lists the IDs of all leases.</summary>
    Task<IReadOnlyList<long>> ListLeasesAsync(CancellationToken cancellationToken = default);

    /// <summary>
    /// Streams a snapshot of the store in chunks. Together they form a file that <c>etcdutl snapshot restore</c> and
    /// <c>granary snapshot restore</c> can read. As in etcd, it has what one member has applied, which may lack the latest writes.
    /// </summary>
    IAsyncEnumerable<ReadOnlyMemory<byte>> SnapshotAsync(CancellationToken cancellationToken = default);

    /// <summary>Returns the status of the server that receives the request.</summary>
    Task<ServerStatus> GetStatusAsync(CancellationToken cancellationToken = default);

    /// <summary>The operations that administer the cluster.</summary>
    IGranaryAdministration Administration { get; }
}
