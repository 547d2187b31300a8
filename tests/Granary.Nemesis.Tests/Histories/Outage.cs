namespace Granary.Nemesis.Tests.Histories;

/// <summary>A period in which a member, identified by its endpoint, was not healthy.</summary>
internal sealed record Outage(string Member, OutageKind Kind, TimeSpan Start, TimeSpan End)
{
    /// <summary>The named store whose snapshot was loaded.</summary>
    public string? Store { get; init; }

    public OutageCause Cause { get; init; }

    /// <summary>Whether the member may have had a replica. Otherwise its outage costs no quorum.</summary>
    public bool HasReplica { get; init; } = true;

    /// <summary>Whether it affects only the replica of <see cref="Store"/>, and not the member's other stores.</summary>
    public bool IsOfOneStore => Kind is OutageKind.Snapshot or OutageKind.CatchingUp;

    /// <summary>The writes after a snapshot may take as long as the snapshot did. Both together have the bound of a restart.</summary>
    public static Outage CatchingUp(string member, TimeSpan firstChunk, TimeSpan loaded)
    {
        var allowed = 2 * (loaded - firstChunk);
        return new Outage(member, OutageKind.CatchingUp, firstChunk, firstChunk + (allowed < Bounds.Restart ? allowed : Bounds.Restart));
    }

    public bool Overlaps(TimeSpan start, TimeSpan end) => Start <= end && End >= start;
}

/// <summary>Why a member was cut off, which determines what a relay to it can notice.</summary>
internal enum OutageCause
{
    Other,

    /// <summary>It reached no other member.</summary>
    Isolation,

    /// <summary>Its disk was too slow, but it still responded to the other members.</summary>
    Disk,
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

    /// <summary>It received and loaded a snapshot, and applied what was written meanwhile.</summary>
    CatchingUp,

    /// <summary>Its connections with other members were reset, which only a relayed client may notice.</summary>
    PeersReset,

    /// <summary>Its clients' connections to a named store may have closed, because a replica has left or a relay has failed.</summary>
    Disconnected,
}
