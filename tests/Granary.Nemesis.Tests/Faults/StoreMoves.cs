using Granary.Nemesis.Tests.Histories;
using Granary.Protos.Admin;
using Grpc.Core;

namespace Granary.Nemesis.Tests.Faults;

/// <summary>Moves the replicas of named stores, kills members meanwhile, and records where the replicas come to rest.</summary>
internal sealed class StoreMoves(Testbed testbed, OutageRecorder outages, Journal journal, Random random)
{
    private readonly List<(string Store, Placement Placement)> _placements = [];
    private StoreListResponse _settled = new();
    private int _nextMoment = random.Next(3);

    private enum Moment
    {
        Planned,
        Joining,
        Joined,
    }

    /// <summary>The number of members that were killed right after a move was seen to be unfinished.</summary>
    public int Interruptions { get; private set; }

    private StoreCluster Cluster => testbed.Stores!;

    private StoreAdmin.StoreAdminClient Admin => new(testbed.FullMembers.First(static server => server.IsRunning).Channel);

    public IReadOnlyList<Placement> PlacementsOf(string store) =>
        [.. _placements.Where(one => one.Store == store).Select(static one => one.Placement)];

    /// <summary>A store's leader at the last <see cref="Settle"/>.</summary>
    public Server LeaderOf(string store) => Cluster.MemberNamed(_settled.Stores.Single(one => one.Name == store).Leader);

    /// <summary>The members with a store's replicas at the last <see cref="Settle"/>.</summary>
    public List<Server> HostsOf(string store) =>
        [.. _settled.Stores.Single(one => one.Name == store).Replicas.Select(replica => Cluster.MemberNamed(replica.Member))];

    /// <summary>Waits until the moves have completed by themselves and all replicas are open, and ends any drain.</summary>
    public async Task Settle(CancellationToken cancellationToken)
    {
        _settled = await Await("all replicas serve", static list => list.Stores.All(IsSettled), cancellationToken);
        foreach (var store in _settled.Stores.Select(static store => store.Name))
        {
            var hosts = HostsOf(store).ConvertAll(static host => host.Endpoint);
            _placements.Add((store, new Placement(journal.Now, hosts)));
            journal.About(store).Record($"replicas at {string.Join(", ", hosts)}; the leader is {LeaderOf(store).Endpoint}");
            journal.About(store).Report(hosts.Count == 3 ? [] : [$"it has {hosts.Count} replicas at {journal.Now}"]);
        }

        foreach (var member in _settled.Members.Where(static member => member.Drained))
        {
            await Request(options => Admin.StoreDrainAsync(new() { Member = $"{member.Id:x}", Undo = true }, options), cancellationToken);
        }

        static bool IsSettled(StoreStatus store) =>
            store.Leader.Length > 0 && store.Replicas.All(static one => one is { Phase: StoreReplica.Types.Phase.Serving, Open: true });
    }

    /// <summary>Drains a member, which may be down, so that it can be removed.</summary>
    public async Task Evacuate(Server member, CancellationToken cancellationToken)
    {
        await Request(options => Admin.StoreDrainAsync(new() { Member = member.MemberName }, options), cancellationToken);
        await AwaitEmpty(member, cancellationToken);
    }

    public Task AwaitEmpty(Server member, CancellationToken cancellationToken) =>
        Await("the member has no replicas", list => Replicas(list).All(one => one.Member != member.MemberName), cancellationToken);

    /// <summary>Rebalances until each store is in three zones. A member whose disk was just full may take no replica at first.</summary>
    public Task SpreadOverZones(CancellationToken cancellationToken)
    {
        return Eventually.Holds("each store is in three zones", Rebalance, Bounds.Restart, cancellationToken);

        async Task<bool> Rebalance()
        {
            await Request(options => Admin.StoreRebalanceAsync(new(), options), cancellationToken);
            await Settle(cancellationToken);
            return _settled.Stores.All(store => HostsOf(store.Name).CountBy(testbed.ZoneOf).Count() == 3);
        }
    }

    /// <summary>Starts moves, and kills a member that one of them needs. Returns false if there was nothing to move.</summary>
    public async Task<bool> Interrupt(Fault fault, string store, Func<Task> lasting, CancellationToken cancellationToken)
    {
        var catalogLeader = await testbed.Group.AwaitLeader(Bounds.Convergence, cancellationToken);
        var source = Pick(HostsOf(store)).MemberName;
        var target = Pick([.. testbed.FullMembers.Except(HostsOf(store))]).MemberName;
        var plan = await Request(Start, cancellationToken);
        journal.Record($"the moves are {plan.Moves}");
        if (plan.Moves.Count == 0)
        {
            return false;
        }

        var move = Pick(plan.Moves);
        var victim = Pick([Cluster.MemberNamed(move.From), Cluster.MemberNamed(move.To), LeaderOf(move.Store), catalogLeader]);
        var moment = (Moment)(_nextMoment++ % 3);
        await Task.Delay(moment == Moment.Joining ? random.Next(300) : 0, cancellationToken);
        var seen = await Await("a replica joins", list => moment != Moment.Joined || HasJoined(list), cancellationToken);
        outages.GoesDown(victim);
        await victim.Kill(cancellationToken);

        var isMoving = Replicas(seen).Any(static replica => replica.Phase != StoreReplica.Types.Phase.Serving);
        Interruptions += isMoving ? 1 : 0;
        journal.Record($"killed {victim.Endpoint} {(isMoving ? "during" : "after")} the moves ({moment})");
        await lasting();
        return true;

        AsyncUnaryCall<StoreMoveResponse> Start(CallOptions options) => fault switch
        {
            Fault.ReplicaMoved => Admin.StoreMoveAsync(new() { Name = store, From = source, To = target }, options),
            Fault.MemberDrained => Admin.StoreDrainAsync(new() { Member = source }, options),
            _ => Admin.StoreRebalanceAsync(new(), options),
        };

        bool HasJoined(StoreListResponse list) => list.Stores.Single(one => one.Name == move.Store).Replicas
            .Any(replica => replica.Member == move.To && replica.Phase == StoreReplica.Types.Phase.Serving);
    }

    private static IEnumerable<StoreReplica> Replicas(StoreListResponse list) => list.Stores.SelectMany(static store => store.Replicas);

    private T Pick<T>(IReadOnlyList<T> values) => values[random.Next(values.Count)];

    // Shortly after a fault the catalog may have no leader, or its leader may not have heard from a target yet.
    private async Task<T> Request<T>(Func<CallOptions, AsyncUnaryCall<T>> call, CancellationToken cancellationToken)
    {
        var end = journal.Now + Bounds.Convergence;
        while (true)
        {
            try
            {
                return await call(new CallOptions(deadline: DateTime.UtcNow + Generous, cancellationToken: cancellationToken));
            }
            catch (RpcException exception) when (journal.Now < end
                && exception.StatusCode is StatusCode.Unavailable or StatusCode.FailedPrecondition)
            {
                journal.Record($"the request has failed: {exception.Status.Detail}");
                await Task.Delay(500, cancellationToken);
            }
        }
    }

    private async Task<StoreListResponse> Await(string what, Func<StoreListResponse, bool> holds, CancellationToken cancellationToken)
    {
        var list = new StoreListResponse();
        try
        {
            await Eventually.Holds(what, Poll, Bounds.Restart, cancellationToken);
            return list;
        }
        catch (TimeoutException exception)
        {
            throw new TimeoutException($"{exception.Message} {list.Stores}", exception);
        }

        async Task<bool> Poll()
        {
            await Task.Delay(list.Stores.Count == 0 ? 0 : 30, cancellationToken);
            list = await Request(options => Admin.StoreListAsync(new(), options), cancellationToken);
            return holds(list);
        }
    }
}
