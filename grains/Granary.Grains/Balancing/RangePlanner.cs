using Google.Protobuf;
using Granary.Grains.Usage;
using Granary.Mvcc.Keys;
using Granary.Mvcc.Policies;
using Granary.Storage.Replicas.Views;

namespace Granary.Grains.Balancing;

/// <summary>Decides on at most one split or merge per period, from each range's activity and size. Not thread-safe.</summary>
/// <remarks>
/// A range's load is the share of time that its grain spends evaluating, because that is what its writes queue for. Reads bypass the grain. The thresholds for
/// a merge are far below those for a split, and a new range must first be cold for the merge delay, so a steady workload causes no cycle.
/// </remarks>
/// <param name="options">The thresholds.</param>
/// <param name="sizes">The replica's size estimates.</param>
internal sealed class RangePlanner(BalancingOptions options, StoreSizes sizes)
{
    private const double HotLoad = 0.5;
    private const double ColdLoad = 0.05;

    private static readonly TimeSpan HotDelay = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan SizeInterval = TimeSpan.FromSeconds(10);

    private Dictionary<RangeId, (TimeSpan Hot, TimeSpan Cold)> _streaks = [];
    private TimeSpan _untilSizeCheck;

    /// <summary>Returns the next change and its reason, or null.</summary>
    /// <param name="map">The current map.</param>
    /// <param name="activityOf">Returns a range's activity, or null if it has had no writes.</param>
    /// <param name="elapsed">The time since the last call.</param>
    public (RangeChange Change, string Reason)? Next(RangeMap map, Func<RangeId, RangeActivity?> activityOf, TimeSpan elapsed)
    {
        var ids = Enumerable.Range(0, map.Count).Select(map.IdAt).ToArray();
        _streaks = ids.ToDictionary(static id => id, id =>
        {
            var (hot, cold) = _streaks.GetValueOrDefault(id);
            var load = (activityOf(id)?.NextPeriod() ?? TimeSpan.Zero) / elapsed;
            return (load >= HotLoad ? hot + elapsed : TimeSpan.Zero, load < ColdLoad ? cold + elapsed : TimeSpan.Zero);
        });
        _untilSizeCheck -= elapsed;
        if (map.Count < RangeMap.MaxRanges && ByLoad(ids, activityOf) is { } split)
        {
            return split;
        }

        if (_untilSizeCheck > TimeSpan.Zero || !sizes.IsComplete)
        {
            return null;
        }

        // After a change, the next period looks for another.
        var change = BySize(map, activityOf);
        _untilSizeCheck = change is null ? SizeInterval : TimeSpan.Zero;
        return change;
    }

    private static (RangeChange, string) Split(ByteString key, string reason) => (new RangeChange(key, IsSplit: true, IsAutomatic: true), reason);

    private (RangeChange, string)? ByLoad(RangeId[] ids, Func<RangeId, RangeActivity?> activityOf)
    {
        // Each hot range occupies a CPU. One is left for the log, the network and the other ranges.
        var hasSpareCpu = _streaks.Values.Count(static streak => streak.Hot > TimeSpan.Zero) + 1 < options.Cpus;
        foreach (var activity in ids.Where(id => _streaks[id].Hot >= HotDelay).Select(activityOf).OfType<RangeActivity>())
        {
            var (writes, txns) = (activity.Writes, activity.Txns);
            if (SplitPoints.Isolating(writes, txns) is { } isolating)
            {
                return Split(isolating, "ordinary writes were waiting for expensive ones");
            }

            if (hasSpareCpu && SplitPoints.ByWrites(writes, txns) is { } halving)
            {
                return Split(halving, "its grain was busy");
            }
        }

        return null;
    }

    private (RangeChange, string)? BySize(RangeMap map, Func<RangeId, RangeActivity?> activityOf)
    {
        var cold = Enumerable.Range(1, map.Count - 1).Where(at => map.IsAutomaticAt(at) && IsCold(map.IdAt(at - 1)) && IsCold(map.IdAt(at))).ToList();
        if (cold.Count == 0 && sizes.LiveBytes <= options.SplitBytes)
        {
            return null;
        }

        var versions = sizes.Live(ByteString.Empty).Versions.ToLookup(version => map.Find(version.Key));
        var bytes = Enumerable.Range(0, map.Count).Select(at => versions[at].Sum(static version => version.Bytes)).ToArray();
        for (var at = 0; at < map.Count && map.Count < RangeMap.MaxRanges; at++)
        {
            if (bytes[at] > options.SplitBytes && SplitPoints.BySize(versions[at], activityOf(map.IdAt(at))?.Txns ?? []) is { } key)
            {
                return Split(key, "it exceeded --range-split-bytes");
            }
        }

        return cold.Find(at => bytes[at - 1] + bytes[at] < options.SplitBytes / 2) is > 0 and var merged
            ? (new RangeChange(map.StartAt(merged), IsSplit: false, IsAutomatic: true), "both were cold and small")
            : null;
    }

    private bool IsCold(RangeId id) => _streaks[id].Cold >= options.MergeDelay;
}
