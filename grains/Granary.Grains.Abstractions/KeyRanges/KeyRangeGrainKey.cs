using System.Globalization;
using Granary.Mvcc.Keys;

namespace Granary.Grains.KeyRanges;

/// <summary>
/// The keys of a leader's grains. The term is part of the key, so a new term gets new grains immediately, and a grain of an old term is
/// recognizable by its key.
/// </summary>
public static class KeyRangeGrainKey
{
    public static string Of(long term, RangeId range) => string.Create(CultureInfo.InvariantCulture, $"{term}/{range.Value}");

    public static string OfKeyspace(long term) => term.ToString(CultureInfo.InvariantCulture);

    public static RangeId Range(string key) => new(long.Parse(key.AsSpan(key.IndexOf('/', StringComparison.Ordinal) + 1), NumberStyles.None, CultureInfo.InvariantCulture));

    public static long Term(string key)
    {
        var slash = key.IndexOf('/', StringComparison.Ordinal);
        return long.Parse(slash < 0 ? key : key.AsSpan(0, slash), NumberStyles.None, CultureInfo.InvariantCulture);
    }
}
