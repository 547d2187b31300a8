using Granary.Orleans.Server.Deployments;
using Orleans.Metadata;

namespace Granary.Orleans.Server.Relay;

/// <summary>Finds the other silos that have a replica and can relay calls to it. It is not thread-safe.</summary>
internal sealed class RelayCandidates(IClusterManifestProvider manifests, IClusterMembershipService membership, ILocalSiloDetails local)
{
    private const string Property = "granary-relay";

    // Orleans drops a silo's manifest when that silo starts to stop. It can still relay then.
    private readonly HashSet<SiloAddress> _known = [];
    private ClusterManifest? _seen;

    /// <summary>Returns the candidates, with whether each is active. Call it periodically, so that it misses no manifest.</summary>
    public List<(SiloAddress Silo, bool IsActive)> List()
    {
        if (!ReferenceEquals(_seen, manifests.Current))
        {
            _seen = manifests.Current;
            _known.UnionWith(_seen.Silos.Where(static silo => CanRelay(silo.Value)).Select(static silo => silo.Key));
        }

        var members = membership.CurrentSnapshot;
        _known.RemoveWhere(silo => silo.Equals(local.SiloAddress) || members.GetSiloStatus(silo) == SiloStatus.Dead);
        return [.. _known.Select(silo => (silo, members.GetSiloStatus(silo) == SiloStatus.Active))];
    }

    private static bool CanRelay(GrainManifest silo) => silo.Grains.Values.Any(static grain => grain.Properties.ContainsKey(Property));

    /// <summary>Marks this silo's manifest. Instances without a replica, and those of earlier releases, lack the mark.</summary>
    internal sealed class Announcement(Deployment deployment) : IGrainPropertiesProvider
    {
        public void Populate(Type grainClass, GrainType grainType, Dictionary<string, string> properties)
        {
            if (deployment.Server is not null)
            {
                properties[Property] = "true";
            }
        }
    }
}
