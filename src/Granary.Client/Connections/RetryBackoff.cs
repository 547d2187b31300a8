namespace Granary.Client.Connections;

/// <summary>The delays between attempts, which double from the first up to the longest. Other packages compile this file too.</summary>
internal readonly record struct RetryBackoff(TimeSpan First, TimeSpan Longest)
{
    /// <summary>The delay that follows another; the first one follows zero.</summary>
    public TimeSpan Next(TimeSpan previous) => TimeSpan.FromTicks(Math.Clamp(2 * previous.Ticks, First.Ticks, Longest.Ticks));
}
