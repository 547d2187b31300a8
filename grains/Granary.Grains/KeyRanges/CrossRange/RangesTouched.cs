using Google.Protobuf;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Replicas.Views;

namespace Granary.Grains.KeyRanges.CrossRange;

/// <summary>Finds the ranges that a write needs exclusively: all that it may write or read, in every branch. Positions refer to the range map.</summary>
public static class RangesTouched
{
    /// <summary>The positions of the first and the last range of a KV request; those of the first range if it names no key.</summary>
    public static (int First, int Last) Bounds(IMessage request, RangeMap map)
    {
        if (map.Count == 1)
        {
            return (0, 0);
        }

        int[] bounds = [int.MaxValue, 0];
        RequestKeys.Visit(request, (map, bounds), static (state, keys, _) =>
        {
            var (first, last) = state.map.Find(keys);
            (state.bounds[0], state.bounds[1]) = (Math.Min(state.bounds[0], first), Math.Max(state.bounds[1], last));
        });
        return (Math.Min(bounds[0], bounds[1]), bounds[1]);
    }

    /// <summary>Adds the positions of the ranges of a KV request.</summary>
    public static void Add(IMessage request, RangeMap map, HashSet<int> positions) =>
        RequestKeys.Visit(request, (map, positions), static (state, keys, _) =>
        {
            var (first, last) = state.map.Find(keys);
            for (var position = first; position <= last; position++)
            {
                state.positions.Add(position);
            }
        });

    /// <summary>The positions of the ranges of any write. Those of a revocation depend on the state.</summary>
    internal static IEnumerable<int> Of(IMessage request, ReplicaView view)
    {
        if (request is LeaseRevokeRequest revoke)
        {
            return OfLease(revoke.ID, view);
        }

        var positions = new HashSet<int>();
        Add(request, view.State.Ranges!, positions);
        return positions;
    }

    /// <summary>The one range that any write needs, which is the first if it has no key; null if it needs several.</summary>
    internal static RangeId? Sole(IMessage request, ReplicaView view)
    {
        var map = view.State.Ranges!;
        if (request is LeaseRevokeRequest revoke && map.Count > 1)
        {
            int[] positions = [.. OfLease(revoke.ID, view).Take(2)];
            return positions.Length > 1 ? null : map.IdAt(positions.FirstOrDefault());
        }

        var (first, last) = Bounds(request, map);
        return first == last ? map.IdAt(first) : null;
    }

    /// <summary>The positions of the ranges in which a lease has keys, in order. It takes one seek for each.</summary>
    internal static IEnumerable<int> OfLease(long lease, ReplicaView view)
    {
        var map = view.State.Ranges!;
        for (var next = 0; next < map.Count && view.NextAttached(lease, map.StartAt(next)) is { } key; next++)
        {
            yield return next = map.Find(key);
        }
    }
}
