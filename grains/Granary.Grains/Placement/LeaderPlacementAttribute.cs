using Orleans.Placement;
using Orleans.Runtime;

namespace Granary.Grains.Placement;

/// <summary>Places the grain on the leader of the term in its key.</summary>
[AttributeUsage(AttributeTargets.Class)]
internal sealed class LeaderPlacementAttribute() : PlacementAttribute(LeaderPlacementStrategy.Instance);

/// <summary>The strategy behind <see cref="LeaderPlacementAttribute"/>.</summary>
[GenerateSerializer, Immutable, SuppressReferenceTracking]
internal sealed class LeaderPlacementStrategy : PlacementStrategy
{
    public static readonly LeaderPlacementStrategy Instance = new();
}
