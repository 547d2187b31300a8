using Google.Protobuf;
using Granary.Grains.Usage;
using Granary.Mvcc.Keys;
using Granary.Protos.Admin;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Views;

namespace Granary.Api.Usage;

/// <summary>Lists the ranges with their sizes and request rates. Small ranges are counted, as far as one budget for all of them lasts.</summary>
internal static class RangeReport
{
    // In the units of SizeCursor: about a tenth of a second.
    private const int CountBudget = 200_000;
    private const int RangeBudget = CountBudget / 4;

    public static List<RangeStatus> Build(Replica replica, IEnumerable<RequestSample> requests)
    {
        using var view = replica.View();
        var map = view.State.Ranges!;
        var versions = replica.Sizes.Live(ByteString.Empty).Versions.ToLookup(version => map.Find(version.Key));
        var rates = Rates(map, requests);
        var ranges = new List<RangeStatus>();
        long budget = CountBudget;
        for (var at = 0; at < map.Count; at++)
        {
            var range = new RangeStatus
            {
                Id = map.IdAt(at).Value,
                Start = map.StartAt(at),
                End = at + 1 < map.Count ? map.StartAt(at + 1) : ByteString.Empty,
                Pinned = at > 0 && !map.IsAutomaticAt(at),
                Keys = (long)Math.Round(versions[at].Sum(static version => version.Count)),
                LiveBytes = (long)Math.Round(versions[at].Sum(static version => version.Bytes)),
                LiveEstimated = true,
                ReadsPerSecond = ClusterLoad.Round(rates[at].Reads),
                WritesPerSecond = ClusterLoad.Round(rates[at].Writes),
            };
            ranges.Add(range);
            if (Math.Min(budget, RangeBudget) is var allowed && SizeCursor.CostOf(range.Keys, range.LiveBytes) < allowed)
            {
                budget -= Count(view, map.KeysAt(at), allowed, range);
            }
        }

        return ranges;
    }

    /// <summary>The reads and writes per second of each range. A request for a key range counts where it starts.</summary>
    public static (double Reads, double Writes)[] Rates(RangeMap map, IEnumerable<RequestSample> requests)
    {
        var rates = new (double Reads, double Writes)[map.Count];
        foreach (var sample in requests.Where(static sample => sample.Key is not null))
        {
            ref var rate = ref rates[map.Find(sample.Key!)];
            rate = (rate.Reads + sample.Reads, rate.Writes + sample.Writes);
        }

        return rates;
    }

    /// <summary>Replaces a range's estimate if the budget suffices. Returns the budget spent.</summary>
    private static long Count(ReplicaView view, KeyRange keys, long budget, RangeStatus range)
    {
        using var cursor = new SizeCursor(view, keys, budget);
        var (count, bytes) = (0L, 0L);
        while (cursor.MoveNext())
        {
            (count, bytes) = (count + 1, bytes + cursor.Bytes);
        }

        range.LiveEstimated = cursor.IsExhausted;
        range.Keys = cursor.IsExhausted ? Math.Max(range.Keys, count) : count;
        range.LiveBytes = cursor.IsExhausted ? Math.Max(range.LiveBytes, bytes) : bytes;
        return budget - cursor.Budget;
    }
}
