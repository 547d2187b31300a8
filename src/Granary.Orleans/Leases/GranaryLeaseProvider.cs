using System.Collections.Concurrent;
using System.Globalization;
using Granary.Client;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.LeaseProviders;

namespace Granary.Orleans.Leases;

/// <summary>
/// Provides leases on resources that one silo owns at a time, such as the queues of a stream provider. Each is a key attached to a lease of
/// the store, and its token is that lease's ID. A failed silo loses its resources when their TTL expires.
/// </summary>
internal sealed class GranaryLeaseProvider(IGranaryClient client, IOptions<ClusterOptions> cluster) : ILeaseProvider
{
    private readonly string _prefix = OrleansKeys.Leases(cluster.Value.ServiceId);

    // The lease IDs that this silo could not renew, by key. Orleans stops using such a lease, but does not release it.
    private readonly ConcurrentDictionary<string, long> _givenUp = new();

    public Task<AcquireLeaseResult[]> Acquire(string category, LeaseRequest[] leaseRequests) =>
        Task.WhenAll(leaseRequests.Select(request => Acquire(Key(category, request.ResourceKey), request)));

    public Task<AcquireLeaseResult[]> Renew(string category, AcquiredLease[] acquiredLeases) =>
        Task.WhenAll(acquiredLeases.Select(lease => Renew(Key(category, lease.ResourceKey), lease)));

    public Task Release(string category, AcquiredLease[] acquiredLeases) =>
        Task.WhenAll(acquiredLeases.Select(lease => Release(Id(lease))));

    private async Task<AcquireLeaseResult> Acquire(string key, LeaseRequest request)
    {
        var id = 0L;
        try
        {
            // Check first, so that an attempt on a held resource writes nothing.
            if (await client.GetAsync(key) is { } holder)
            {
                if (!_givenUp.TryGetValue(key, out var own) || Id(holder.Value.ToString()) != own)
                {
                    return Failed(request.ResourceKey, ResponseCode.LeaseNotAvailable);
                }

                await client.RevokeLeaseAsync(own);
            }

            _givenUp.TryRemove(key, out _);

            var start = DateTime.UtcNow;
            id = await client.GrantExpiringLeaseAsync(request.Duration);
            var token = id.ToString("x16", CultureInfo.InvariantCulture);
            var taken = await client.Txn().If(When.IsMissing(key)).Then(Op.Put(key, token, new PutOptions { LeaseId = id })).CommitAsync();
            if (taken.HasSucceeded)
            {
                return new AcquireLeaseResult(new AcquiredLease(request.ResourceKey, request.Duration, token, start), ResponseCode.OK, null);
            }
        }
        catch (GranaryException exception)
        {
            // The transaction may have succeeded anyway. Revoke the lease, so that other silos need not wait for it to expire.
            await Release(id);
            return Failed(request.ResourceKey, ResponseCode.TransientFailure, exception);
        }

        await Release(id);
        return Failed(request.ResourceKey, ResponseCode.LeaseNotAvailable);
    }

    private async Task<AcquireLeaseResult> Renew(string key, AcquiredLease lease)
    {
        try
        {
            var start = DateTime.UtcNow;
            var isRenewed = Id(lease) != 0 && await client.RenewLeaseAsync(Id(lease)) is not null;
            _givenUp.TryRemove(key, out _);
            return isRenewed
                ? new AcquireLeaseResult(new AcquiredLease(lease.ResourceKey, lease.Duration, lease.Token, start), ResponseCode.OK, null)
                : Failed(lease.ResourceKey, ResponseCode.InvalidToken);
        }
        catch (GranaryException exception)
        {
            _givenUp[key] = Id(lease);
            return Failed(lease.ResourceKey, ResponseCode.TransientFailure, exception);
        }
    }

    private async Task Release(long id)
    {
        try
        {
            if (id != 0)
            {
                await client.RevokeLeaseAsync(id);
            }
        }
        catch (GranaryException)
        {
            // The lease will expire.
        }
    }

    // Orleans reads the resource key of every result, even a failed one.
    private static AcquireLeaseResult Failed(string resource, ResponseCode code, GranaryException? exception = null) =>
        new(new AcquiredLease(resource), code, exception);

    // Returns 0, which is not a lease ID, if this provider did not issue the token.
    private static long Id(AcquiredLease lease) => Id(lease.Token);

    private static long Id(string? token) => long.TryParse(token, NumberStyles.HexNumber, CultureInfo.InvariantCulture, out var id) ? id : 0;

    private string Key(string category, string resource) => $"{_prefix}{Uri.EscapeDataString(category)}/{Uri.EscapeDataString(resource)}";
}
