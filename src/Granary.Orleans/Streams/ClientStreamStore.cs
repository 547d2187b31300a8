using Granary.Client;
using Granary.Client.Connections;
using Granary.Orleans.Clustering;
using Granary.Protos;
using Granary.Streams.Reading;
using Granary.Streams.Registry;
using Grpc.Core;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Streams;

/// <summary>Stores the grains' subscriptions through the application's client, which also works without a replica.</summary>
/// <remarks>
/// Services that share a store may have the same grain types, so each needs its own keys. The first one keeps the keys that replicas use,
/// so that it can move between a store of its own and a separate one.
/// </remarks>
internal class ClientStreamStore(IGranaryClient client, IOptions<ClusterOptions> cluster) : IStreamStore
{
    private volatile bool _hasClaimed;

    public bool HasLeader => true;

    public ReservedKeys Keys { get; private set; } = ReservedKeys.Default;

    public virtual TimeProvider ProbeClock => TimeProvider.System;

    public string ServiceId => cluster.Value.ServiceId;

    // The application's own failure detection handles a silent silo.
    public virtual Task<bool> Responds(SiloAddress silo, TimeSpan timeout, CancellationToken cancellationToken) =>
        Task.FromResult(true);

    public async Task<TxnResponse> Txn(TxnRequest request, CancellationToken cancellationToken)
    {
        // If a client has deleted the claim, the next start would take the keys that are written now for those of another service.
        if (_hasClaimed && request.Success.Any(static operation => operation.RequestRange is null))
        {
            await ClaimDefaultKeys(cancellationToken);
        }

        // These txns may be repeated, so the client retries them as it does reads.
        return await client.Txn().Calls.Invoke(UnaryMethods.ReadTxn, request, cancellationToken);
    }

    /// <summary>Records that the default keys are this service's, unless another has claimed them. Returns the one that has them.</summary>
    public async Task<string?> ClaimDefaultKeys(CancellationToken cancellationToken)
    {
        var key = ReservedKeys.Default.Service;
        if (await client.GetAsync(key, cancellationToken) is { } claim)
        {
            return claim.Value.ToString();
        }

        await client.Txn().If(When.ModRevision(key) == 0).Then(Op.Put(key, ServiceId)).CommitAsync(cancellationToken);
        return (await client.GetAsync(key, cancellationToken))?.Value.ToString();
    }

    /// <summary>Sets <see cref="Keys"/> for an instance without a replica. A service keeps its own keys once it has used them.</summary>
    public async Task ChooseKeys(CancellationToken cancellationToken)
    {
        var own = ReservedKeys.OfService(Uri.EscapeDataString(ServiceId));
        _hasClaimed = false;
        var members = new MembershipKeys(cluster.Value.ClusterId).Members;

        // The replicas of an earlier release use the default keys without a claim.
        var usesDefault = await HasKeys(members, cancellationToken)
            || (!await HasKeys(KeyRange.Prefix(own.Root), cancellationToken) && await TryClaimDefaultKeys(cancellationToken));
        Keys = usesDefault ? ReservedKeys.Default : own;
    }

    /// <summary>Returns the revision of the store's last restore; null if it has had none, or if this user may not read that.</summary>
    public async Task<long?> FindRestore(CancellationToken cancellationToken)
    {
        try
        {
            return (await client.GetAsync(Bytes.Of(Mvcc.Keys.OrleansKeys.Restored), cancellationToken))?.ModRevision;
        }
        catch (GranaryException denied) when (denied.StatusCode == StatusCode.PermissionDenied)
        {
            return null;
        }
    }

    // The instance's user may be limited to some keys.
    private static async Task<bool> IfPermitted(Func<Task<bool>> check)
    {
        try
        {
            return await check();
        }
        catch (GranaryException denied) when (denied.StatusCode == StatusCode.PermissionDenied)
        {
            return false;
        }
    }

    private Task<bool> HasKeys(KeyRange keys, CancellationToken cancellationToken) =>
        IfPermitted(async () => (await client.RangeAsync(keys, new RangeOptions { CountOnly = true }, cancellationToken)).Count > 0);

    // Keys without a claim belong to the silos of a GranaryHost, or to replicas of an earlier release.
    private Task<bool> TryClaimDefaultKeys(CancellationToken cancellationToken) => IfPermitted(async () =>
    {
        var isUsed = await HasKeys(KeyRange.Prefix(ReservedKeys.Default.Root), cancellationToken);
        if (isUsed && await client.GetAsync(ReservedKeys.Default.Service, cancellationToken) is null)
        {
            return false;
        }

        _hasClaimed = await ClaimDefaultKeys(cancellationToken) == ServiceId;
        return _hasClaimed;
    });
}
