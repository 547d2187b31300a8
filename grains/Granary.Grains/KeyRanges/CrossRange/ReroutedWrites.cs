namespace Granary.Grains.KeyRanges.CrossRange;

/// <summary>Carries the time at which a write entered a range's queue to the keyspace grain, which runs on the same silo.</summary>
internal static class ReroutedWrites
{
    private const string Key = "granary-queued-at";

    /// <summary>A timestamp of <see cref="KeyRangeOptions.Time"/>; null unless a range has passed the current call's write on.</summary>
    public static long? QueuedAt => RequestContext.Get(Key) as long?;

    public static void Tag(long queuedAt) => RequestContext.Set(Key, queuedAt);
}
