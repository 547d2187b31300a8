namespace Granary.Nemesis.Tests.Histories;

/// <summary>Derives a named store's health from the members' outages and from where its replicas were.</summary>
/// <remarks>
/// A member that keeps its replica has no more excuses than in the default store. A member without one relays its clients to an unknown
/// replica, so the outage of any may close them. They stay relayed after it has received a replica, until it restarts.
/// </remarks>
internal sealed class StoreHealth
{
    private readonly IReadOnlyList<string> _members;
    private readonly List<Outage> _outages;
    private readonly List<Period> _periods;

    /// <param name="placements">In order of time. No replica may both arrive and leave between two of them.</param>
    public StoreHealth(string store, IReadOnlyList<string> members, IEnumerable<Outage> outages, IReadOnlyList<Placement> placements)
    {
        _members = members;
        _outages = [.. outages.Where(outage => !outage.IsOfOneStore || outage.Store == store)];
        Placement[] all = [placements[0] with { Time = TimeSpan.Zero }, .. placements, placements[^1] with { Time = TimeSpan.MaxValue }];
        _periods = [.. all.Zip(all.Skip(1), static (before, after) => new Period(before, after))];
    }

    /// <summary>The store has three replicas, and four during a move, so it can do without one.</summary>
    public Health Derive()
    {
        var own = _outages.ConvertAll(outage => outage with { HasReplica = HadReplica(outage) });
        return new Health([.. own, .. own.SelectMany(AtRelays), .. _periods.SelectMany(Departures)], spareVoters: 1);
    }

    private static TimeSpan Recovered(TimeSpan end) => end == TimeSpan.MaxValue ? end : end + Health.Recovery;

    private bool HadReplica(Outage outage) => _periods.Exists(period =>
        outage.Overlaps(period.Before.Time, period.After.Time) && period.Before.Hosts.Union(period.After.Hosts).Contains(outage.Member));

    private bool MayRelay(string member, TimeSpan start, TimeSpan end)
    {
        var own = _outages.FindAll(outage => outage.Member == member);
        var restart = own.Where(outage => outage.Kind == OutageKind.Down && outage.End <= start).Max(static one => (TimeSpan?)one.End);
        var since = restart ?? TimeSpan.Zero;

        // A full disk can close a replica for a while.
        return own.Exists(outage => outage.Kind == OutageKind.DiskFull && outage.Overlaps(since, end))
            || _periods.Exists(period => period.Before.Time <= end && period.After.Time >= since && !period.Keeps(member));
    }

    private IEnumerable<Outage> AtRelays(Outage outage)
    {
        var affected = outage.HasReplica ? _members : [outage.Member];
        foreach (var member in affected.Where(member => MayRelay(member, outage.Start, outage.End)))
        {
            // The relay must leave a silent replica for another, and not wait for its return.
            var isSilent = outage is { Kind: OutageKind.Down or OutageKind.Paused } or { Cause: OutageCause.Isolation };
            var endsEarly = isSilent && member != outage.Member && !_outages.Exists(other => Coincide(outage, other));
            yield return new Outage(member, OutageKind.Disconnected, outage.Start, Recovered(endsEarly ? outage.Start : outage.End));

            // Such a replica still has a leader, and is as slow for a relayed client as for its own.
            if (outage.IsOfOneStore)
            {
                yield return outage with { Member = member };
            }
            else if (outage.Cause == OutageCause.Disk)
            {
                yield return new Outage(member, OutageKind.Degraded, outage.Start, outage.End);
            }
        }

        static bool Coincide(Outage one, Outage other) =>
            other.Member != one.Member && !other.IsOfOneStore && other.Overlaps(one.Start, one.End);
    }

    private IEnumerable<Outage> Departures(Period period) =>
        from member in _members
        where period.Before.Hosts.Except(period.After.Hosts).Any() && MayRelay(member, period.Before.Time, period.Before.Time)
        select new Outage(member, OutageKind.Disconnected, period.Before.Time, Recovered(period.After.Time));

    private sealed record Period(Placement Before, Placement After)
    {
        public bool Keeps(string member) => Before.Hosts.Contains(member) && After.Hosts.Contains(member);
    }
}

/// <summary>The endpoints of the members that had a store's replicas, at a time when none was moving.</summary>
internal sealed record Placement(TimeSpan Time, IReadOnlyList<string> Hosts);
