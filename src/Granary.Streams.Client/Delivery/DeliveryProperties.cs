using Granary.Streams.Registry;
using Orleans.Metadata;
using Orleans.Runtime;

namespace Granary.Streams.Delivery;

/// <summary>
/// Announces in the silo's manifest which subscriptions it can deliver. Plain servers, earlier releases and earlier versions of the
/// application lack these properties, so no partition is assigned to them.
/// </summary>
internal sealed class DeliveryProperties(ImplicitBindings bindings, bool hasReplica = true) : IGrainPropertiesProvider
{
    // Earlier releases know only the first, and so agree that a silo without a replica gets no partition while they run.
    private const string FromReplica = "granary-streams:";
    private const string FromClient = "granary-remote-streams:";

    /// <summary>Whether a silo delivers subscriptions from its replica.</summary>
    public static bool CanDeliverAny(GrainManifest silo) =>
        silo.Grains.Values.Any(static grain => grain.Properties.ContainsKey(FromReplica));

    /// <summary>Returns 2 for a silo that can deliver a partition from its replica, 1 for one that needs a client, and else 0.</summary>
    public static int RankOf(GrainManifest silo, PartitionId partition)
    {
        var type = GenericGrainType.TryParse(partition.Type, out var generic)
            ? generic.GetUnconstructedGrainType().GrainType
            : partition.Type;
        if (!silo.Grains.TryGetValue(type, out var grain))
        {
            return 0;
        }

        if (grain.Properties.ContainsKey(FromReplica + partition.Namespace))
        {
            return 2;
        }

        return grain.Properties.ContainsKey(FromClient + partition.Namespace) ? 1 : 0;
    }

    public void Populate(Type grainClass, GrainType grainType, Dictionary<string, string> properties)
    {
        var name = hasReplica ? FromReplica : FromClient;
        properties[name] = "true";
        foreach (var binding in bindings.All.Where(binding => binding.Type == grainType))
        {
            properties[name + binding.Namespace] = "true";
        }
    }
}
