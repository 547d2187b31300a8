using Granary.Replication.Engines;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Stores;

/// <summary>Remembers the ports that stores have had. Their clients may still be connecting, and must not reach another store.</summary>
internal static class PortHistory
{
    // Each change replicates the whole list.
    private const int MaxRetired = 4096;

    /// <summary>The ports of all stores, including deleted ones.</summary>
    public static List<RetiredPort> InUse(ClusterState state) =>
    [
        .. from store in state.Stores
           where store.Port != 0
           select new RetiredPort { Port = store.Port, Store = store.Name },
    ];

    /// <summary>Records the ports that a change has released.</summary>
    public static void Retire(ClusterState state, List<RetiredPort> inUseBefore)
    {
        if (state.Version < ClusterVersion.StoreRepair)
        {
            return;
        }

        var inUse = state.Stores.Select(static store => store.Port).ToHashSet();
        var retired = state.RetiredPorts.Concat(inUseBefore).Where(one => !inUse.Contains(one.Port)).TakeLast(MaxRetired).ToList();
        state.RetiredPorts.Clear();
        state.RetiredPorts.Add(retired);
    }

    /// <summary>The name of another store that has or had a store's port; null if there is none.</summary>
    public static string? OtherUserOf(ClusterState state, StoreRow store)
    {
        var aliases = WithAliases(state, [store.Port]).ToHashSet();
        return InUse(state).Concat(state.RetiredPorts).FirstOrDefault(one => aliases.Contains(one.Port) && one.Store != store.Name)?.Store;
    }

    /// <summary>Returns the first port that no store has had; 0 if there is none.</summary>
    /// <param name="mayReuse">Whether the port that was released first is the next choice.</param>
    public static int Choose(ClusterState state, IEnumerable<int> candidates, bool mayReuse)
    {
        var free = candidates.Except(WithAliases(state, state.Stores.Select(static store => store.Port))).ToList();
        var retired = WithAliases(state, state.RetiredPorts.Select(static one => one.Port)).ToList();
        return free.Except(retired).Concat(mayReuse ? retired.Intersect(free) : []).FirstOrDefault();
    }

    // Members with different offsets share an address, so one port at the first is the same endpoint as another port at the second.
    private static IEnumerable<int> WithAliases(ClusterState state, IEnumerable<int> ports)
    {
        var offsets = state.Members.Select(static member => member.Hosting?.PortOffset).OfType<int>().ToHashSet();
        var shifts = offsets.SelectMany(_ => offsets, static (first, second) => first - second).Distinct().ToList();
        return ports.Where(static port => port != 0).SelectMany(_ => shifts, static (port, shift) => port + shift);
    }
}
