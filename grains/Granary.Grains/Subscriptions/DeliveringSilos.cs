using Granary.Grains.Placement;
using Granary.Streams.Delivery;
using Orleans.Runtime;

namespace Granary.Grains.Subscriptions;

/// <summary>Calls all silos that deliver durable subscriptions, any of which may be dead or of an earlier release.</summary>
public sealed class DeliveringSilos(StoreGrainFactory grains, IClusterMembershipService membership, IClusterManifestProvider manifests)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(3);
    private static readonly GrainType AdminType = GrainType.Create(SubscriptionAdminGrain.TypeName);

    /// <summary>Returns the responses, and the names of the members without one.</summary>
    /// <param name="call">Makes the call, given a silo's grain and the name of its member.</param>
    /// <param name="cancellationToken">A token that ends the wait.</param>
    public async Task<(List<T> Responses, List<string> Missing)> Invoke<T>(
        Func<ISubscriptionAdminGrain, string, Task<T>> call, CancellationToken cancellationToken)
    {
        List<(string Member, Task<T> Response)> calls = [];
        List<string> missing = [];
        if (!grains.IsOfDefaultStore)
        {
            return ([], missing);
        }

        foreach (var silo in membership.CurrentSnapshot.Members.Values.Where(static silo => silo.Status == SiloStatus.Active))
        {
            var manifest = manifests.Current.Silos.GetValueOrDefault(silo.SiloAddress);
            if (manifest is not null && !DeliveryProperties.CanDeliverAny(manifest))
            {
                continue;
            }

            if (manifest is not null && manifest.Grains.ContainsKey(AdminType))
            {
                var grain = grains.GetGrain<ISubscriptionAdminGrain>(silo.SiloAddress.ToParsableString());
                calls.Add((silo.Name, call(grain, silo.Name).WaitAsync(Timeout, cancellationToken)));
            }
            else
            {
                missing.Add(silo.Name);
            }
        }

        List<T> responses = [];
        foreach (var (member, response) in calls)
        {
            try
            {
                responses.Add(await response);
            }
            catch (Exception exception) when (exception is OrleansException or TimeoutException)
            {
                missing.Add(member);
            }
        }

        missing.Sort(StringComparer.Ordinal);
        return (responses, missing);
    }
}
