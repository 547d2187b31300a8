using Granary.Mvcc.Keys;
using Granary.Storage.Stores;

namespace Granary.Snapshots;

/// <summary>Chooses the revision at which an application's store continues after a restore or a forced recovery.</summary>
/// <remarks>
/// A fixed increment would give two restores of one point the same revisions. So the revision follows the clock, at about a million for
/// each second, which is more than a store commits. It stays exact in a 64-bit floating-point number for two centuries.
/// </remarks>
/// <param name="Now">Null if each member restores for itself, because their results must be equal.</param>
public sealed record RevisionRaise(DateTimeOffset? Now)
{
    private const long PerSecond = 1 << 20;
    private const long Lowest = 1L << 50;

    // Leaves room for the lost writes if the clock is behind the store.
    private const long FallbackSeconds = 1 << 10;

    // Members that read a growing backup at different times round to the same multiple.
    private const long SharedStep = 1L << 40;

    /// <summary>The highest revision that the store is known to have used after the restored point.</summary>
    public long Known { get; init; }

    /// <summary>Whether the operator has chosen the amount, so that only the marker is added.</summary>
    public bool IsChosen { get; init; }

    /// <summary>Whether the store is an application's, even if the restored point has none of its keys.</summary>
    public bool IsOfApplication { get; init; }

    /// <summary>Whether a store has keys of an Orleans application, whose tokens and ETags are revisions.</summary>
    public static bool HasApplication(IStore store)
    {
        var keys = KeyRange.OfPrefix(OrleansKeys.Root);
        using var snapshot = store.Snapshot();
        using var cursor = snapshot.ScanOnce(Family.Latest, keys.Start.ToByteArray(), keys.End.ToByteArray());
        return cursor.MoveNext();
    }

    /// <summary>Returns the revision that follows a restored one.</summary>
    public long After(long revision)
    {
        if (IsChosen)
        {
            return revision;
        }

        var known = Math.Max(Known, revision);
        if (Now is not { } now)
        {
            return ((known / SharedStep) + 2) * SharedStep;
        }

        var byClock = Math.Max(Lowest, (now.ToUnixTimeSeconds() + 1) * PerSecond);
        return byClock > known ? byClock : ((known / PerSecond) + FallbackSeconds) * PerSecond;
    }
}
