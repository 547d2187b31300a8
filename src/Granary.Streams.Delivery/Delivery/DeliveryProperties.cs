using Granary.Streams.Registry;
using Orleans.Metadata;
using Orleans.Runtime;

namespace Granary.Streams.Delivery;

/// <summary>
/// Announces in the silo's manifest which subscriptions it can deliver. Plain servers, earlier releases and earlier versions of the
/// application lack these properties, so no partition is assigned to them.
/// </summary>
internal sealed class DeliveryProperties : IGrainPropertiesProvider
{
    private const string Name = "granary-streams:";

    public static bool CanDeliverAny(GrainManifest silo) => silo.Grains.Values.Any(static grain => grain.Properties.ContainsKey(Name));

    public static bool CanDeliver(GrainManifest silo, PartitionId partition)
    {
        var type = GenericGrainType.TryParse(partition.Type, out var generic)
            ? generic.GetUnconstructedGrainType().GrainType
            : partition.Type;
        return silo.Grains.TryGetValue(type, out var grain) && grain.Properties.ContainsKey(Name + partition.Namespace);
    }

    public void Populate(Type grainClass, GrainType grainType, Dictionary<string, string> properties)
    {
        properties[Name] = "true";
        foreach (var binding in ImplicitBinding.Of(grainClass, grainType))
        {
            properties[Name + binding.Namespace] = "true";
        }
    }
}
