namespace Granary.Hosting.Erasure;

/// <summary>
/// The times at which one member defragments. The members divide each interval evenly by the wall clock, so they need no coordination,
/// and a restart delays none of them.
/// </summary>
/// <param name="Interval">The time between two turns of one member.</param>
/// <param name="ClusterId">Shifts all turns, so that stores on one disk have different ones.</param>
/// <param name="Rank">The member's position among the members, from 0.</param>
/// <param name="Members">Their number.</param>
internal readonly record struct DefragmentationTurns(TimeSpan Interval, ulong ClusterId, int Rank, int Members)
{
    /// <summary>The distance between members that have all missed their turns: five minutes in an interval of twelve hours.</summary>
    public TimeSpan Stagger => Interval / 144;

    public TimeSpan RetryInterval => Interval / 12;

    /// <summary>Returns the first turn after a time.</summary>
    public DateTimeOffset After(DateTimeOffset time)
    {
        var phase = (long)(ClusterId % (ulong)Interval.Ticks) + (Interval.Ticks / Members * Rank);
        return time + Interval - TimeSpan.FromTicks((time.UtcTicks + phase) % Interval.Ticks);
    }
}
