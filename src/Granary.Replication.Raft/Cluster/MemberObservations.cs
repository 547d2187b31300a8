using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Cluster;

/// <summary>What one member has observed of all members and their replicas at one moment.</summary>
internal sealed class MemberObservations
{
    private readonly IReadOnlyDictionary<ulong, HostReport> _hosts;
    private readonly ILookup<ulong, ReplicaReport> _replicas;

    /// <param name="hosts">By member. One that does not respond has no report.</param>
    public MemberObservations(IReadOnlyDictionary<ulong, HostReport> hosts)
    {
        _hosts = hosts;
        _replicas = hosts.Values.SelectMany(static host => host.Replicas).ToLookup(static replica => replica.Id);
    }

    /// <summary>For how long members have not reported, and joining replicas have been failing, by their IDs.</summary>
    public IReadOnlyDictionary<ulong, TimeSpan> Downtimes { get; init; } = new Dictionary<ulong, TimeSpan>();

    /// <summary>The members that have not confirmed the last change of a store's access.</summary>
    public IReadOnlyList<ulong> Outdated { get; init; } = [];

    /// <summary>Knows only which members respond to the leader. No replica is known to be open, or to have failed.</summary>
    public static MemberObservations OfLeader(StateResult current) =>
        new(current.Active.ToDictionary(static id => id, static _ => new HostReport()));

    public bool IsUp(ulong member) => _hosts.ContainsKey(member);

    public HostReport? ReportOf(ulong member) => _hosts.GetValueOrDefault(member);

    public ReplicaReport? ReportOf(ReplicaRow replica) => _replicas[replica.Id].FirstOrDefault();

    /// <summary>Whether a replica can vote, or is about to. One that has its data open again keeps its error until it serves.</summary>
    public bool IsRunning(ReplicaRow replica) => IsUp(replica.Host) && ReportOf(replica) is not { Error.Length: > 0, Revision: 0 };

    public bool IsServing(ReplicaRow replica) => ReportOf(replica) is { IsOpen: true, IsLagging: false };

    public bool HaveQuorum(IEnumerable<ReplicaRow> replicas) => HoldsForMajority(replicas, IsRunning);

    /// <summary>Whether a plan may rely on a replica: it serves, or nothing is known that keeps it from joining.</summary>
    public bool IsReliable(ReplicaRow replica) => ReportOf(replica) switch
    {
        null => IsUp(replica.Host),
        var report when replica.Phase == ReplicaPhase.Joining => report is { Error.Length: 0, IsCutOff: false, LacksDiskSpace: false },
        _ => IsServing(replica),
    };

    /// <summary>Whether a store could continue with only these replicas.</summary>
    public bool Suffice(IEnumerable<ReplicaRow> replicas) => HoldsForMajority(replicas, IsReliable);

    /// <summary>Whether the planned replicas suffice now. One that lost its vote while it was down counts once it votes again.</summary>
    public bool CanPlannedTakeOver(StoreRow store)
    {
        var voters = VotersOf(store) ?? store.Planned();
        return HoldsForMajority(store.Planned(), replica => IsReliable(replica) && voters.Contains(replica));
    }

    /// <summary>Whether a store can commit. If it has a leader, it may owe that to a replica that is joining or leaving.</summary>
    public bool HasQuorum(StoreRow store)
    {
        if (VotersOf(store) is { } voters)
        {
            return HaveQuorum(voters);
        }

        var mayVote = store.Replicas.Where(replica => replica.ServesClients() || IsServing(replica));
        return HaveQuorum(store.Voters()) || (LeaderOf(store) is not null && HaveQuorum(mayVote));
    }

    /// <summary>Raft's voters, as the replica with the longest committed log knows them; null if no replica reports them.</summary>
    public List<ReplicaRow>? VotersOf(StoreRow store)
    {
        var newest = store.Replicas.Select(ReportOf).MaxBy(static report => (report?.IsLeader, report?.CommitIndex));
        return newest is { Voters.Count: > 0 } && !store.IsForced ? [.. store.Replicas.Where(one => newest.Voters.Contains(one.Id))] : null;
    }

    /// <summary>The size of a store's snapshot; 0 if no replica reports it.</summary>
    public long SizeOf(StoreRow store) =>
        store.Replicas.Select(ReportOf).OfType<ReplicaReport>().Max(static one => (long?)Math.Max(one.SizeBytes, one.RetainedBytes)) ?? 0;

    /// <summary>Whether a replica has yet to fetch or load its store.</summary>
    public bool IsArriving(ReplicaRow replica) => replica.Phase == ReplicaPhase.Joining && ReportOf(replica) is null or { Revision: 0 };

    /// <summary>A deposed leader may not have noticed its successor, which has the later revision.</summary>
    public ReplicaRow? LeaderOf(StoreRow store) =>
        store.Replicas.Where(replica => ReportOf(replica) is { IsLeader: true }).MaxBy(replica => ReportOf(replica)!.Revision);

    private static bool HoldsForMajority(IEnumerable<ReplicaRow> replicas, Func<ReplicaRow, bool> condition) =>
        replicas.Sum(replica => condition(replica) ? 1 : -1) > 0;
}
