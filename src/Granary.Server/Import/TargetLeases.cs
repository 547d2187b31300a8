using System.Collections.Concurrent;
using Granary.Client;
using Granary.Client.Connections;
using Granary.Platform;
using Granary.Protos;
using Granary.Server.Commands;
using Grpc.Core;

namespace Granary.Server.Import;

/// <summary>Grants the source's leases in the target with their original IDs, and keeps them alive for as long as the source has them.</summary>
internal sealed class TargetLeases(RemoteServer source, RemoteServer target, TimeProvider time)
{
    private static readonly TimeSpan RenewalInterval = TimeSpan.FromSeconds(1);

    // The leases that the target is known to have. The value is true if this import granted the lease.
    private readonly ConcurrentDictionary<long, bool> _leases = new();
    private readonly MessageThrottle _reports = new(time, TimeSpan.FromSeconds(30));

    /// <summary>Whether this import granted the lease. If so, the target lacks all of its keys, whatever an earlier read showed.</summary>
    public bool HasGranted(long id) => _leases.GetValueOrDefault(id);

    /// <summary>Forgets which leases the target has, so that each is checked again.</summary>
    public void Clear() => _leases.Clear();

    /// <summary>Grants a lease in the target unless it exists. Returns false if the ID is 0, or if the source no longer has the lease and is about to delete its keys.</summary>
    public async ValueTask<bool> Ensure(long id, CancellationToken cancellationToken)
    {
        if (id == 0)
        {
            return false;
        }

        if (_leases.ContainsKey(id))
        {
            return true;
        }

        var ttl = await SourceTtl(id, cancellationToken);
        if (ttl == 0)
        {
            return false;
        }

        var isGranted = true;
        try
        {
            await target.Calls.Invoke(UnaryMethods.LeaseGrant, new LeaseGrantRequest { ID = id, TTL = ttl }, cancellationToken);
        }
        catch (GranaryException exception) when (exception.StatusCode == StatusCode.FailedPrecondition)
        {
            // An earlier run has granted it.
            isGranted = false;
        }

        _leases.TryAdd(id, isGranted);
        return true;
    }

    /// <summary>Returns the TTL in seconds that the source granted, or 0 if it no longer has the lease.</summary>
    public async Task<long> SourceTtl(long id, CancellationToken cancellationToken) =>
        (await source.Calls.Invoke(UnaryMethods.LeaseTimeToLive, new LeaseTimeToLiveRequest { ID = id }, cancellationToken)).GrantedTTL;

    /// <summary>Renews the leases every second until it is canceled, and revokes those that the source no longer has.</summary>
    /// <param name="expired">Called when a lease has expired in the target but not in the source. The target has then deleted its keys.</param>
    /// <param name="cancellationToken">A token that stops the renewals.</param>
    public async Task KeepAlive(Action expired, CancellationToken cancellationToken)
    {
        using var timer = new PeriodicTimer(RenewalInterval, time);
        while (!cancellationToken.IsCancellationRequested)
        {
            try
            {
                await timer.WaitForNextTickAsync(cancellationToken);
                if (!_leases.IsEmpty && !await RenewOrRevoke(cancellationToken))
                {
                    expired();
                }
            }
            catch (Exception) when (cancellationToken.IsCancellationRequested)
            {
                return;
            }
            catch (Exception exception) when (exception is OperationCanceledException or GranaryException)
            {
                if (_reports.TryPass())
                {
                    Console.Error.WriteLine(
                        $"granary: cannot renew the target's leases, so their keys may expire there: {exception.Message}; trying again");
                }
            }
        }
    }

    /// <summary>Returns false if a lease that the source still has has expired in the target.</summary>
    private async Task<bool> RenewOrRevoke(CancellationToken cancellationToken)
    {
        // Copied before the source is read, so that a lease that is granted meanwhile is not revoked.
        var inTarget = _leases.Keys.ToArray();
        var inSource = await FindInSource(inTarget, cancellationToken);
        foreach (var id in inTarget.Where(id => !inSource.Contains(id)))
        {
            await Revoke(id, cancellationToken);
        }

        return await target.Calls.Invoke((invoker, options) => Renew([.. inTarget.Where(inSource.Contains)], invoker, options), cancellationToken);
    }

    private async Task<HashSet<long>> FindInSource(long[] ids, CancellationToken cancellationToken)
    {
        try
        {
            var listed = await source.Calls.Invoke(UnaryMethods.LeaseLeases, new LeaseLeasesRequest(), cancellationToken);
            return [.. listed.Leases.Select(static lease => lease.ID)];
        }
        catch (GranaryException exception) when (exception.StatusCode == StatusCode.PermissionDenied)
        {
            // The list needs access to the keys of all leases, which a tenant lacks.
            var times = new LeaseTimes(source, new OutageRetries(source.Address, time));
            await times.Fetch(ids, cancellationToken);
            return [.. times.Found.Keys];
        }
    }

    // Pipelines the requests on one stream, because there may be thousands each second.
    private static async Task<bool> Renew(long[] ids, CallInvoker invoker, CallOptions options)
    {
        using var call = new Lease.LeaseClient(invoker).LeaseKeepAlive(options);
        var sending = Send();
        var areAlive = true;
        for (var i = 0; i < ids.Length; i++)
        {
            areAlive &= await call.ResponseStream.MoveNext(options.CancellationToken) && call.ResponseStream.Current.TTL > 0;
        }

        await sending;
        return areAlive;

        async Task Send()
        {
            foreach (var id in ids)
            {
                await call.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = id }, options.CancellationToken);
            }

            await call.RequestStream.CompleteAsync();
        }
    }

    private async Task Revoke(long id, CancellationToken cancellationToken)
    {
        _leases.TryRemove(id, out _);
        try
        {
            await target.Calls.Invoke(UnaryMethods.LeaseRevoke, new LeaseRevokeRequest { ID = id }, cancellationToken);
        }
        catch (GranaryException exception) when (exception.StatusCode == StatusCode.NotFound)
        {
            // The lease has already expired.
        }
    }
}
