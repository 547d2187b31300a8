using Granary.Nemesis.Tests.Faults;
using Granary.Nemesis.Tests.Scenarios;

namespace Granary.Nemesis.Tests;

/// <summary>The paths that only faults reach. A long run that reaches none of one kind has not tested it.</summary>
internal enum RarePath
{
    RebuiltResponse,
    Fence,
    SnapshotLoad,
    BlobCollection,
    OverlappingFaults,
}

/// <summary>Finds the rare paths that the members' metrics show. A restart resets those, so they are read after every step.</summary>
internal static class RarePaths
{
    private static readonly (RarePath Path, string Metric)[] Counters =
    [
        (RarePath.RebuiltResponse, "granary_writes_rebuilt_total"),
        (RarePath.Fence, "granary_writes_fenced_total"),
        (RarePath.BlobCollection, "granary_store_blob_collections_total"),
    ];

    /// <summary>Whether a scenario reaches a path more often than not.</summary>
    public static bool IsLikely(RarePath path, Scenario scenario) => path switch
    {
        RarePath.RebuiltResponse or RarePath.Fence =>
            scenario.Has(Feature.BusyClients) && (scenario.Has(Fault.ConnectionsHalfOpen) || scenario.Has(Fault.ConnectionsReset))
            && scenario.Voters > 1,
        RarePath.SnapshotLoad => scenario.Engine == Engine.Raft && scenario.Has(Fault.FollowerNeedsSnapshot),
        RarePath.BlobCollection => scenario.Has(Feature.SteadyOverwrites),
        _ => scenario.Plan.Any(static step => step.Length > 1),
    };

    /// <summary>Adds the paths that the running members have reached.</summary>
    public static async Task Collect(IEnumerable<Server> members, HashSet<RarePath> reached, CancellationToken cancellationToken)
    {
        foreach (var member in members)
        {
            var values = await RaftGroup.Metrics(member.Address, [.. Counters.Select(static one => one.Metric)], cancellationToken);
            reached.UnionWith(Counters.Where((_, index) => values[index] > 0).Select(static one => one.Path));
        }
    }
}
