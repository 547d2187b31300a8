using Google.Protobuf;
using Granary.Grains.Usage;
using Granary.Mvcc.Keys;

namespace Granary.Grains.Balancing;

/// <summary>Random splits and merges among the keys in use, with which tests show that clients notice none.</summary>
internal static class RangeChurn
{
    private const int MaxRanges = 12;

    public static RangeChange Next(RangeMap map, Func<RangeId, RangeActivity?> activityOf)
    {
        var automatic = Enumerable.Range(0, map.Count).Where(map.IsAutomaticAt).ToArray();
        if (Random.Shared.Next(MaxRanges) < automatic.Length)
        {
            return new RangeChange(map.StartAt(automatic[Random.Shared.Next(automatic.Length)]), IsSplit: false, IsAutomatic: true);
        }

        var written = Enumerable.Range(0, map.Count).SelectMany(at => activityOf(map.IdAt(at))?.Writes ?? []).ToArray();
        var key = written.Length == 0 ? ByteString.CopyFrom((byte)Random.Shared.Next('/', 'z' + 1)) : written[Random.Shared.Next(written.Length)].First;
        return new RangeChange(key.IsEmpty || Random.Shared.Next(2) == 0 ? KeyRange.Successor(key) : key, IsSplit: true, IsAutomatic: true);
    }
}
