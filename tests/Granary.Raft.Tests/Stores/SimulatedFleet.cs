using Granary.Replication.Engines;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Stores;
using Granary.Replication.Raft.Wire;

namespace Granary.Raft.Tests.Stores;

/// <summary>A catalog with simulated members. It knows which replicas really vote, which the catalog does not.</summary>
internal sealed class SimulatedFleet
{
    public static readonly TimeSpan RepairDelay = TimeSpan.FromMinutes(10);

    private readonly HashSet<ulong> _voting = [];
    private readonly HashSet<ulong> _received = [];
    private readonly HashSet<ulong> _loaded = [];
    private ulong _lastMember;
    private ulong _storeCount;

    public ClusterState State { get; private set; } = new() { Version = ClusterVersion.StoreRepair };

    /// <summary>The members that are down, and for how long.</summary>
    public Dictionary<ulong, TimeSpan> Down { get; } = [];

    /// <summary>The replicas that cannot open.</summary>
    public HashSet<ulong> Damaged { get; } = [];

    /// <summary>The sizes of members' disks and of stores, in one unit. By default, a disk has no limit and a store no size.</summary>
    public Dictionary<ulong, long> Disks { get; } = [];

    public Dictionary<ulong, long> Sizes { get; } = [];

    /// <summary>Changes the report of a member's replica.</summary>
    public Action<ulong, ReplicaReport>? Distort { get; set; }

    public StoreRow First => State.Stores[0];

    public ICollection<StoreHealth> Health => StoreHealth.Assess(State, Observe()).Values;

    public void AddMembers(int count) => AddMembersIn([.. Enumerable.Repeat("", count)]);

    public void AddMembersIn(params string[] zones)
    {
        foreach (var zone in zones)
        {
            var hosting = new HostSettings { MaxStores = 100, Zone = zone, RepairDelayMilliseconds = (long)RepairDelay.TotalMilliseconds };
            State.Members.Add(new MemberRow { Id = ++_lastMember, Name = $"m{_lastMember}", Silo = "silo", Hosting = hosting });
        }
    }

    public void Create(int replicas, ulong founderHost)
    {
        var name = $"s{_storeCount++}";
        var founder = new ReplicaRow { Id = _storeCount << 32, Host = founderHost, HasDirectory = true };
        var store = new StoreRow { Id = _storeCount, Name = name, WantedReplicas = replicas, Replicas = { founder } };
        Edit(edit => edit.Create(store, isCountExact: false));
        _voting.Add(founder.Id);
        _loaded.Add(founder.Id);
    }

    public void CreateStores(int count, int replicas)
    {
        for (var i = 0; i < count; i++)
        {
            Create(replicas, founderHost: 1);
        }

        Settle();
    }

    /// <summary>Makes a change as a member does. A refused one throws, and changes nothing.</summary>
    public IReadOnlyList<ReplicaMove> Edit(Action<CatalogEdit> change)
    {
        var observed = Observe();
        var edit = new CatalogEdit(State.Clone(), observed);
        change(edit);
        edit.Advance();
        CatalogGuard.Check(State, edit.State, observed);
        State = edit.State;
        return edit.Placement.Moves;
    }

    public void Move(string store, string from, string to) =>
        Edit(edit => edit.Placement.Move(edit.Store(store), edit.Member(from), edit.Member(to)));

    public IReadOnlyList<ReplicaMove> Drain(string member) => Edit(edit => edit.Placement.Drain(edit.Member(member), mayReduce: true));

    public IReadOnlyList<ReplicaMove> Rebalance() => Edit(static edit => edit.Placement.Rebalance());

    public IReadOnlyList<ReplicaMove> Repair() => Edit(static edit => edit.Repair());

    public List<ReplicaRow> VotersOf(StoreRow store) => [.. store.Replicas.Where(replica => _voting.Contains(replica.Id))];

    public bool HasLoaded(ReplicaRow replica) => _loaded.Contains(replica.Id);

    public bool Runs(ReplicaRow replica) =>
        State.Find(replica.Host) is not null && !Down.ContainsKey(replica.Host) && !Damaged.Contains(replica.Id);

    public bool HasQuorum(StoreRow store) => AreQuorum(VotersOf(store));

    /// <summary>Whether the store would keep its quorum if any one joining replica failed now.</summary>
    public bool SurvivesAnyTarget(StoreRow store)
    {
        var voters = VotersOf(store);
        var lost = voters.Exists(replica => replica.Phase == ReplicaPhase.Joining && Runs(replica)) ? 1 : 0;
        return 2 * (voters.Count(Runs) - lost) > voters.Count;
    }

    /// <summary>A snapshot takes its size twice while it is loaded.</summary>
    public long UsedOn(ulong host) => State.Stores.Sum(store => store.Replicas.Where(replica => replica.Host == host)
        .Sum(replica => Sizes.GetValueOrDefault(store.Id) * (_loaded.Contains(replica.Id) ? 1 : _received.Contains(replica.Id) ? 2 : 0)));

    /// <summary>Lets a member's replica of each store take one step.</summary>
    public void Step(ulong host) => Edit(edit =>
    {
        foreach (var store in edit.State.LiveStores())
        {
            if (store.ReplicaOn(host) is { } replica)
            {
                Step(store, replica);
            }
        }
    });

    /// <summary>Takes steps until there is none.</summary>
    public void Settle()
    {
        for (var idle = 0; idle < 8;)
        {
            var before = State;
            State.Stores.SelectMany(static store => store.Replicas).Select(static one => one.Host).Distinct().ToList().ForEach(Step);
            idle = State.Equals(before) ? idle + 1 : 0;
        }
    }

    private bool AreQuorum(List<ReplicaRow> voters) => 2 * voters.Count(Runs) > voters.Count;

    private bool MayRemove(StoreRow store, ReplicaRow leaving)
    {
        var remaining = VotersOf(store).FindAll(voter => voter.Id != leaving.Id);
        return VoteOrder.AllowsRemoval(store, remaining.Count, [.. remaining.Where(Runs).Select(static voter => voter.Id)]);
    }

    private void Step(StoreRow store, ReplicaRow replica)
    {
        if (store.IsForced && Runs(replica))
        {
            _voting.Add(replica.Id);
            store.IsForced = false;
        }
        else if (replica is { Phase: ReplicaPhase.Joining, HasDirectory: false })
        {
            replica.HasDirectory = Runs(replica);
        }
        else if (replica.Phase == ReplicaPhase.Joining && HasQuorum(store) && Runs(replica))
        {
            var isComplete = !_received.Add(replica.Id) && !_loaded.Add(replica.Id) && _voting.Contains(replica.Id);
            replica.Phase = isComplete ? ReplicaPhase.Serving : ReplicaPhase.Joining;
        }
        else if (replica.Phase == ReplicaPhase.Leaving && HasQuorum(store) && MayRemove(store, replica) && !_voting.Remove(replica.Id))
        {
            store.Replicas.Remove(replica);
        }

        if (!store.IsForced && HasQuorum(store) && VotersOf(store).First(Runs).Id == replica.Id)
        {
            store.ConfirmVotes(_voting);
            AlignVotes(store);
        }
    }

    // A withdrawal is a step of its own, so that the candidate can fail before it gets the vote.
    private void AlignVotes(StoreRow store)
    {
        while (VoteOrder.Next([.. store.Replicas.Select(HolderOf).Where(IsListed)]) is { } next && !_voting.Remove(next.Id))
        {
            _voting.Add(next.Id);
        }

        VoteHolder HolderOf(ReplicaRow replica)
        {
            var votes = _voting.Contains(replica.Id);
            var isFit = Runs(replica) && (votes || (_loaded.Contains(replica.Id) && replica.Phase != ReplicaPhase.Leaving));
            return new VoteHolder(replica.Id, votes, isFit, replica.IsDispensable());
        }

        bool IsListed(VoteHolder holder) => holder.Votes || holder.IsFit || store.ExpectedVoters().Any(one => one.Id == holder.Id);
    }

    private HostReport ReportOf(MemberRow row) =>
        new() { Headroom = Disks.TryGetValue(row.Id, out var size) ? new() { SpareBytes = size - UsedOn(row.Id) } : null };

    public MemberObservations Observe()
    {
        var hosts = State.Members.Where(row => !Down.ContainsKey(row.Id)).ToDictionary(static row => row.Id, ReportOf);
        foreach (var store in State.LiveStores())
        {
            var leader = HasQuorum(store) ? VotersOf(store).First(Runs) : null;
            foreach (var replica in store.Replicas.DistinctBy(static one => one.Host).Where(one => hosts.ContainsKey(one.Host)))
            {
                var isOpen = Runs(replica) && _loaded.Contains(replica.Id);
                var report = new ReplicaReport
                {
                    Id = replica.Id,
                    IsOpen = isOpen,
                    IsLeader = ReferenceEquals(replica, leader),
                    IsLagging = leader is null,
                    Revision = isOpen ? 100 + (long)replica.Host : 0,
                    Error = Damaged.Contains(replica.Id) ? "damaged" : "",
                    RetainedBytes = isOpen ? Sizes.GetValueOrDefault(store.Id) : 0,
                    CommitIndex = isOpen ? 1 : 0,
                    Voters = { isOpen ? VotersOf(store).Select(static voter => voter.Id) : [] },
                };
                Distort?.Invoke(replica.Host, report);
                hosts[replica.Host].Replicas.Add(report);
            }
        }

        var failing = State.Stores.SelectMany(static store => store.Replicas)
            .Where(replica => replica.Phase == ReplicaPhase.Joining && Damaged.Contains(replica.Id))
            .Select(static replica => KeyValuePair.Create(replica.Id, RepairDelay));
        return new MemberObservations(hosts) { Downtimes = Down.Concat(failing).ToDictionary() };
    }
}
