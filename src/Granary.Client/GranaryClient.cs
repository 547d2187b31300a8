using System.Runtime.CompilerServices;
using Granary.Client.Connections;
using Granary.Protos;
using Grpc.Core;

namespace Granary.Client;

/// <summary>
/// A client for servers that implement the etcd v3 API: Granary, and etcd 3.4 or later. It is thread-safe; share one instance across the
/// process.
/// </summary>
/// <example>
/// <code>
/// await using var client = new GranaryClient("http://localhost:2379");
/// await client.PutAsync("greeting", "hello");
/// var greeting = await client.GetAsync("greeting");
/// Console.WriteLine(greeting?.Value);
/// </code>
/// </example>
public sealed class GranaryClient : IGranaryClient, IDisposable
{
    private readonly ICalls _calls;
    private readonly TimeProvider _time;
    private readonly TimeProvider _leaseTime;

    /// <summary>Creates a gRPC client. It connects on the first call.</summary>
    /// <exception cref="ArgumentException">An option is missing or invalid. The message names it.</exception>
    public GranaryClient(GranaryClientOptions options)
        : this(new GrpcCalls(options ?? throw new ArgumentNullException(nameof(options)), TimeProvider.System), TimeProvider.System)
    {
    }

    /// <summary>Creates a gRPC client for endpoints such as <c>http://localhost:2379</c>.</summary>
    /// <exception cref="ArgumentException">No endpoint is given, or one is not a valid address.</exception>
    public GranaryClient(params string[] endpoints)
        : this(Options(endpoints))
    {
    }

    /// <summary>
    /// Creates a client whose leases measure their TTLs with <paramref name="leaseTime"/>, or with <paramref name="time"/> if that is
    /// null.
    /// </summary>
    internal GranaryClient(ICalls calls, TimeProvider time, TimeProvider? leaseTime = null) =>
        (_calls, _time, _leaseTime, Administration) = (calls, time, leaseTime ?? time, new GranaryAdministration(calls, time));

    /// <inheritdoc/>
    public IGranaryAdministration Administration { get; }

    /// <inheritdoc/>
    public async Task<KeyValue?> GetAsync(Bytes key, CancellationToken cancellationToken = default)
    {
        var response = await _calls.Invoke(UnaryMethods.Range, RangeOptions.Default.Request(key), cancellationToken).ConfigureAwait(false);
        return response.Kvs.Count == 0 ? null : KeyValue.Of(response.Kvs[0]);
    }

    /// <inheritdoc/>
    public async Task<RangeResult> RangeAsync(KeyRange range, RangeOptions? options = null, CancellationToken cancellationToken = default) =>
        RangeResult.Of(await _calls.Invoke(
            UnaryMethods.Range, (options ?? RangeOptions.Default).Request(range), cancellationToken).ConfigureAwait(false));

    /// <inheritdoc/>
    public async IAsyncEnumerable<KeyValue> EnumerateAsync(
        KeyRange range, long revision = 0, int pageSize = 1000, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(pageSize);
        var options = new RangeOptions { Limit = pageSize, Revision = revision };
        for (var hasMore = true; hasMore;)
        {
            var page = await RangeAsync(range, options, cancellationToken).ConfigureAwait(false);
            foreach (var keyValue in page.KeyValues)
            {
                yield return keyValue;
            }

            hasMore = page.HasMore;
            if (hasMore)
            {
                options = options with { Revision = options.Revision == 0 ? page.Revision : options.Revision };
                range = range.After(page.KeyValues[^1].Key);
            }
        }
    }

    /// <inheritdoc/>
    public async Task<PutResult> PutAsync(Bytes key, Bytes value, PutOptions? options = null, CancellationToken cancellationToken = default) =>
        PutResult.Of(await _calls.Invoke(
            UnaryMethods.Put, (options ?? PutOptions.Default).Request(key, value), cancellationToken).ConfigureAwait(false));

    /// <inheritdoc/>
    public async Task<DeleteResult> DeleteAsync(KeyRange range, DeleteOptions? options = null, CancellationToken cancellationToken = default) =>
        DeleteResult.Of(await _calls.Invoke(
            UnaryMethods.DeleteRange, (options ?? DeleteOptions.Default).Request(range), cancellationToken).ConfigureAwait(false));

    /// <inheritdoc/>
    public Txn Txn() => new(_calls);

    /// <inheritdoc/>
    public Task CompactAsync(long revision, bool waitForRemoval = false, CancellationToken cancellationToken = default) =>
        _calls.Invoke(UnaryMethods.Compact, new CompactionRequest { Revision = revision, Physical = waitForRemoval }, cancellationToken);

    /// <inheritdoc/>
    public async IAsyncEnumerable<WatchUpdate> WatchAsync(
        KeyRange range, WatchOptions? options = null, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        // Each enumeration starts a separate watch.
        await foreach (var update in new Watching(_calls, range, options ?? new WatchOptions(), _time).Run(cancellationToken).ConfigureAwait(false))
        {
            yield return update;
        }
    }

    /// <inheritdoc/>
    public async Task<GranaryLease> GrantLeaseAsync(TimeSpan timeToLive, CancellationToken cancellationToken = default)
    {
        var (id, granted, sentAt) = await Grant(timeToLive, cancellationToken).ConfigureAwait(false);
        return new GranaryLease(_calls, _leaseTime, id, granted, sentAt);
    }

    /// <inheritdoc/>
    public async Task<long> GrantExpiringLeaseAsync(TimeSpan timeToLive, CancellationToken cancellationToken = default) =>
        (await Grant(timeToLive, cancellationToken).ConfigureAwait(false)).Id;

    /// <inheritdoc/>
    public async Task<TimeSpan?> RenewLeaseAsync(long leaseId, CancellationToken cancellationToken = default)
    {
        var renewed = await _calls.Invoke(UnaryMethods.LeaseKeepAlive, new LeaseKeepAliveRequest { ID = leaseId }, cancellationToken)
            .ConfigureAwait(false);
        return renewed.TTL > 0 ? TimeSpan.FromSeconds(renewed.TTL) : null;
    }

    /// <inheritdoc/>
    public async Task<bool> RevokeLeaseAsync(long leaseId, CancellationToken cancellationToken = default)
    {
        try
        {
            await _calls.Invoke(UnaryMethods.LeaseRevoke, new LeaseRevokeRequest { ID = leaseId }, cancellationToken).ConfigureAwait(false);
            return true;
        }
        catch (GranaryException exception) when (exception.StatusCode == StatusCode.NotFound)
        {
            return false;
        }
    }

    /// <inheritdoc/>
    public async Task<LeaseStatus?> GetLeaseAsync(long leaseId, bool withKeys = false, CancellationToken cancellationToken = default)
    {
        var response = await _calls.Invoke(
            UnaryMethods.LeaseTimeToLive, new LeaseTimeToLiveRequest { ID = leaseId, Keys = withKeys },
            cancellationToken).ConfigureAwait(false);
        return response.TTL < 0
            ? null
            : new LeaseStatus(leaseId, TimeSpan.FromSeconds(response.TTL), TimeSpan.FromSeconds(response.GrantedTTL), [.. response.Keys.Select(Bytes.Of)]);
    }

    /// <inheritdoc/>
    public async Task<IReadOnlyList<long>> ListLeasesAsync(CancellationToken cancellationToken = default)
    {
        var response = await _calls.Invoke(UnaryMethods.LeaseLeases, new LeaseLeasesRequest(), cancellationToken).ConfigureAwait(false);
        return [.. response.Leases.Select(static lease => lease.ID)];
    }

    /// <inheritdoc/>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> SnapshotAsync([EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        await foreach (var chunk in _calls.Snapshot(new SnapshotRequest(), cancellationToken).ConfigureAwait(false))
        {
            yield return chunk.Blob.Memory;
        }
    }

    /// <inheritdoc/>
    public async Task<ServerStatus> GetStatusAsync(CancellationToken cancellationToken = default) =>
        ServerStatus.Of(await _calls.Invoke(UnaryMethods.Status, new StatusRequest(), cancellationToken).ConfigureAwait(false));

    /// <summary>Closes the connections. Calls in progress fail.</summary>
    public ValueTask DisposeAsync()
    {
        Dispose();
        return ValueTask.CompletedTask;
    }

    /// <summary>Closes the connections. Calls in progress fail.</summary>
    public void Dispose() => _calls.Dispose();

    /// <summary>Returns a client whose calls pass through another layer.</summary>
    internal GranaryClient Through(Func<ICalls, ICalls> wrap) => new(wrap(_calls), _time, _leaseTime);

    private async Task<(long Id, TimeSpan Granted, long SentAt)> Grant(TimeSpan timeToLive, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(timeToLive, TimeSpan.Zero);

        // The client chooses the ID, so the grant can be retried if its response is lost.
        var request = new LeaseGrantRequest { ID = Random.Shared.NextInt64(1, long.MaxValue), TTL = (long)Math.Ceiling(timeToLive.TotalSeconds) };
        var sentAt = _leaseTime.GetTimestamp();
        try
        {
            var granted = TimeSpan.FromSeconds(
                (await _calls.Invoke(UnaryMethods.LeaseGrant, request, cancellationToken).ConfigureAwait(false)).TTL);
            if (_leaseTime.GetElapsedTime(sentAt) < granted / 3)
            {
                return (request.ID, granted, sentAt);
            }
        }
        catch (GranaryException exception) when (exception is { StatusCode: StatusCode.FailedPrecondition, Message: "etcdserver: lease already exists" })
        {
            // An earlier attempt granted the lease, and its response was lost.
        }

        // The lease may have been granted at any time since the first attempt. A renewal establishes a known start for its TTL.
        sentAt = _leaseTime.GetTimestamp();
        var renewed = await RenewLeaseAsync(request.ID, cancellationToken).ConfigureAwait(false) ?? throw new LeaseLostException(request.ID);
        return (request.ID, renewed, sentAt);
    }

    private static GranaryClientOptions Options(string[] endpoints)
    {
        var options = new GranaryClientOptions();
        foreach (var endpoint in endpoints)
        {
            options.Endpoints.Add(endpoint);
        }

        return options;
    }
}
