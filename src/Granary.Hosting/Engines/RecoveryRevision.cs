namespace Granary.Hosting.Engines;

/// <summary>The revision at which an application's store continues after a restore or a forced recovery.</summary>
/// <remarks>
/// A fixed increment would give two restores of one point the same revisions. This one follows the clock, at about a million for each
/// second, which is more than a store commits. It stays exact in a 64-bit floating-point number for two centuries.
/// </remarks>
internal static class RecoveryRevision
{
    private const long PerSecond = 1 << 20;
    private const long Lowest = 1L << 50;

    // Leaves room for the lost writes if the clock is behind the store.
    private const long FallbackSeconds = 1 << 10;

    /// <param name="known">The highest revision that the store is known to have used.</param>
    public static long After(long known, DateTimeOffset now)
    {
        var byClock = Math.Max(Lowest, (now.ToUnixTimeSeconds() + 1) * PerSecond);
        return byClock > known ? byClock : ((known / PerSecond) + FallbackSeconds) * PerSecond;
    }

    /// <summary>Whether a store that is compacted to this revision was recovered to it.</summary>
    /// <remarks>After a recovery, one in a million compactions matches too.</remarks>
    public static bool Matches(long revision) => revision >= Lowest && revision % PerSecond == 0;
}
