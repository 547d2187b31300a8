namespace Granary.Nemesis.Tests.Histories;

/// <summary>Answers when the members and the cluster were not healthy.</summary>
/// <param name="outages">The outages of all members.</param>
/// <param name="spareVoters">How many voters the cluster can do without.</param>
/// <param name="readReplicas">The members whose outages cost no quorum.</param>
internal sealed class Health(IReadOnlyList<Outage> outages, int spareVoters, params IReadOnlyList<string> readReplicas)
{
    /// <summary>The time after an outage in which a member must reconnect, find a leader and catch up.</summary>
    public static readonly TimeSpan Recovery = TimeSpan.FromSeconds(5);

    // RocksDB checks for free space every five seconds.
    private static readonly TimeSpan DiskRecovery = Recovery + TimeSpan.FromSeconds(5);

    public bool Was(string member, OutageKind kind, TimeSpan start, TimeSpan end) =>
        outages.Any(outage => outage.Member == member && outage.Kind == kind && outage.Overlaps(start, end));

    public bool WasAny(OutageKind kind, TimeSpan start, TimeSpan end) =>
        outages.Any(outage => outage.Kind == kind && outage.Overlaps(start, end));

    /// <summary>Whether a disk was full in a period, or so shortly before it that the member may not have noticed the free space.</summary>
    public bool WasAnyDiskFull(TimeSpan start, TimeSpan end) => WasAny(OutageKind.DiskFull, start - DiskRecovery, end);

    public bool WasAnyDiskSlow(TimeSpan start, TimeSpan end) =>
        outages.Any(outage => outage.Cause == OutageCause.Disk && outage.Overlaps(start, end));

    /// <summary>Whether a running member may have been unable to serve at some time in a period.</summary>
    public bool MayHaveWaited(string member, TimeSpan start, TimeSpan end) =>
        WasAnyDiskFull(start, end)
        || Was(member, OutageKind.CutOff, start - Recovery, end)
        || Was(member, OutageKind.Paused, start - Recovery, end)
        || Was(member, OutageKind.Degraded, start - Recovery, end)
        || Was(member, OutageKind.CatchingUp, start - Recovery, end)
        || LackedQuorum(start - Recovery, end);

    /// <summary>For how much of a period a member was paused.</summary>
    public TimeSpan PausedTime(string member, TimeSpan start, TimeSpan end) => TimeSpan.FromTicks(outages
        .Where(outage => outage.Member == member && outage.Kind == OutageKind.Paused && outage.Overlaps(start, end))
        .Sum(outage => Math.Min(outage.End.Ticks, end.Ticks) - Math.Max(outage.Start.Ticks, start.Ticks)));

    private bool LackedQuorum(TimeSpan start, TimeSpan end)
    {
        var current = outages
            .Where(static outage => outage.Kind is OutageKind.Down or OutageKind.CutOff or OutageKind.Paused or OutageKind.DiskFull)
            .Where(outage => outage.HasReplica && !readReplicas.Contains(outage.Member))
            .Where(outage => outage.Overlaps(start, end))
            .ToList();
        return current.Exists(last =>
            current.Where(outage => outage.Overlaps(last.Start, last.Start)).DistinctBy(static one => one.Member).Count() > spareVoters);
    }
}
