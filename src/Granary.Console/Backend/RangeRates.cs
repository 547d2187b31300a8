using Google.Protobuf;
using Granary.Api.Routing;
using Granary.Mvcc.Keys;
using Granary.Storage.Replicas;

namespace Granary.WebConsole;

/// <summary>
/// The request rates of each key range. Only the newest sample is kept, because there may be many ranges.
/// </summary>
internal sealed class RangeRates(Replica replica, GrainRouter router)
{
    private readonly Dictionary<RangeId, (Rate Reads, Rate Writes)> _rates = [];
    private volatile IReadOnlyList<RangeRate> _latest = [];

    /// <summary>All ranges, in key order; none as long as there is no keyspace.</summary>
    public IReadOnlyList<RangeRate> Latest => _latest;

    /// <summary>Takes a new sample. Not thread-safe.</summary>
    /// <param name="elapsed">The time since the previous sample.</param>
    public void Measure(TimeSpan elapsed)
    {
        if (replica.State.Ranges is { } map)
        {
            _latest = [.. Enumerable.Range(0, map.Count).Select(at => Next(map, at, elapsed))];
        }
    }

    private RangeRate Next(RangeMap map, int position, TimeSpan elapsed)
    {
        var id = map.IdAt(position);
        if (!_rates.TryGetValue(id, out var rates))
        {
            var load = router.Load(id);
            _rates[id] = rates = (new Rate(() => load.Reads), new Rate(() => load.Writes));
        }

        return new RangeRate(map.StartAt(position), rates.Reads.Next(elapsed), rates.Writes.Next(elapsed));
    }
}

/// <param name="Start">The first key that the range may have.</param>
/// <param name="Reads">Reads per second. A read that spans ranges counts in the range where it starts.</param>
/// <param name="Writes">Per second, deletions and txns included; one that touches several ranges counts in each.</param>
internal readonly record struct RangeRate(ByteString Start, float Reads, float Writes);
