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

namespace Granary.Orleans.Streams.Implicit;

/// <summary>Stores the grains' subscriptions through the application's client, which also works without a replica.</summary>
/// <remarks>
/// Services that share a store may have the same grain types, so each needs its own keys. The first one keeps the keys that replicas use,
/// so that it can move between a store of its own and a separate one.
/// </remarks>
internal class ClientStreamStore(IGranaryClient client, IOptions<ClusterOptions> cluster) : IStreamStore
{
    public bool HasLeader => true;

    public ReservedKeys Keys { get; private set; } = ReservedKeys.Default;

    public virtual TimeProvider ProbeClock => TimeProvider.System;

    private string ServiceId => cluster.Value.ServiceId;

    // The application's own failure detection handles a silent silo.
    public virtual Task<bool> Responds(SiloAddress silo, TimeSpan timeout, CancellationToken cancellationToken) =>
        Task.FromResult(true);

    // These txns may be repeated, so the client retries them as it does reads.
    public Task<TxnResponse> Txn(TxnRequest request, CancellationToken cancellationToken) =>
        client.Txn().Calls.Invoke(UnaryMethods.ReadTxn, request, cancellationToken);

    /// <summary>Records that the default keys are this service's, because the store runs in its processes.</summary>
    public async Task TakeDefaultKeys(CancellationToken cancellationToken)
    {
        var key = ReservedKeys.Default.Service;
        if ((await client.GetAsync(key, cancellationToken))?.Value.ToString() != ServiceId)
        {
            await client.PutAsync(key, ServiceId, cancellationToken: cancellationToken);
        }
    }

    /// <summary>Sets <see cref="Keys"/> for an instance without a replica.</summary>
    public async Task ChooseKeys(CancellationToken cancellationToken)
    {
        var usesDefault = await TryClaimDefaultKeys(cancellationToken) || await HasReplicas(cancellationToken);
        Keys = usesDefault ? ReservedKeys.Default : new ReservedKeys($"orleans/{Uri.EscapeDataString(ServiceId)}/streams/");
    }

    private async Task<bool> TryClaimDefaultKeys(CancellationToken cancellationToken)
    {
        var key = ReservedKeys.Default.Service;
        try
        {
            if (await client.GetAsync(key, cancellationToken) is null)
            {
                await client.Txn().If(When.ModRevision(key) == 0).Then(Op.Put(key, ServiceId)).CommitAsync(cancellationToken);
            }

            return (await client.GetAsync(key, cancellationToken))?.Value.ToString() == ServiceId;
        }
        catch (GranaryException denied) when (denied.StatusCode == StatusCode.PermissionDenied)
        {
            // The instance's user is limited to its own keys.
            return false;
        }
    }

    // The replicas of an earlier release use the default keys without a claim.
    private async Task<bool> HasReplicas(CancellationToken cancellationToken)
    {
        var keys = new MembershipKeys(cluster.Value.ClusterId);
        try
        {
            var listed = await client.RangeAsync(keys.All, new RangeOptions { KeysOnly = true }, cancellationToken);
            return listed.KeyValues.Any(keyValue => keys.MemberOf(keyValue.Key) is not null);
        }
        catch (GranaryException denied) when (denied.StatusCode == StatusCode.PermissionDenied)
        {
            // The application has another membership table.
            return false;
        }
    }
}
