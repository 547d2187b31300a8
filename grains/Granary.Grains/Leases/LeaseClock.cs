namespace Granary.Grains.Leases;

/// <summary>The clock by which leases age.</summary>
/// <param name="Time">The source of timestamps and timers.</param>
/// <param name="IsSimulated">Whether a test advances the clock. A jump of such a clock ages the leases, and is not a pause of the process.</param>
internal sealed record LeaseClock(TimeProvider Time, bool IsSimulated = false);
