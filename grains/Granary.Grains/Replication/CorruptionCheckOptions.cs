namespace Granary.Grains.Replication;

/// <summary>How often replicas are compared.</summary>
/// <param name="Interval">The time between two checks; zero disables them.</param>
public sealed record CorruptionCheckOptions(TimeSpan Interval);
