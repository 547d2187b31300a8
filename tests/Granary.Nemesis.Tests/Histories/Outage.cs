namespace Granary.Nemesis.Tests.Histories;

/// <summary>A period in which a member, identified by its endpoint, was not healthy.</summary>
internal sealed record Outage(string Member, OutageKind Kind, TimeSpan Start, TimeSpan End)
{
    public bool Overlaps(TimeSpan start, TimeSpan end) => Start <= end && End >= start;
}

internal enum OutageKind
{
    /// <summary>From the signal that ended its process until the next one was ready.</summary>
    Down,

    /// <summary>It could not reach the leader or the database, or its disk was too slow.</summary>
    CutOff,

    Paused,

    /// <summary>It may have been cut off from the leader, but its outage does not count toward a lost quorum.</summary>
    Degraded,

    DiskFull,

    /// <summary>A snapshot replaced the log records that had the outcomes of its writes.</summary>
    Snapshot,
}
