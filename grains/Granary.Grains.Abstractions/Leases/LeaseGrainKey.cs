using System.Globalization;

namespace Granary.Grains.Leases;

/// <summary>The keys of a leader's lease grains: term and slot. A lease's slot is its ID modulo the number of slots.</summary>
public static class LeaseGrainKey
{
    /// <summary>The number of lease slots, each of which one grain owns.</summary>
    public const int Slots = 4;

    public static int SlotOf(long lease) => (int)((ulong)lease % Slots);

    public static string Of(long term, int slot) => string.Create(CultureInfo.InvariantCulture, $"{term}/{slot}");

    public static (long Term, int Slot) Parse(string key)
    {
        var slash = key.IndexOf('/', StringComparison.Ordinal);
        return (long.Parse(key.AsSpan(0, slash), NumberStyles.None, CultureInfo.InvariantCulture),
            int.Parse(key.AsSpan(slash + 1), NumberStyles.None, CultureInfo.InvariantCulture));
    }
}
