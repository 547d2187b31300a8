using System.Diagnostics;
using Granary.Protos.Admin;
using Granary.TestSupport;

namespace Granary.Benchmarks.Stores;

/// <summary>Named stores in one cluster.</summary>
internal sealed class GranaryFleet(StoresOptions options, CancellationToken stop) : StoreFleet(options, stop)
{
    // A preferred leader that has lost an election does not take over again.
    private static readonly TimeSpan MaxLeaderWait = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    private readonly StoreCluster _cluster = new(new RaftGroup(Product.Granary, [.. options.Flags, $"--max-stores={options.Stores}"]));

    public StoreCluster Cluster => _cluster;

    public override IEnumerable<Server> Servers => _cluster.Group.Servers;

    public override Task Start() => _cluster.Found(Machines, Stop);

    public override IEnumerable<Server> ServersOn(int machine) => [_cluster.Group.Servers[machine]];

    public override Uri EndpointOf(int store, int machine) => new(_cluster.AddressOf(NameOf(store), _cluster.Group.Servers[machine]));

    public override Task AwaitReady() => List();

    public override async Task<Uri[]> Leaders()
    {
        var start = Stopwatch.GetTimestamp();
        var list = await AwaitReady("all stores have leaders", HaveSettled);
        await Console.Error.WriteLineAsync($"Leaders per member: {string.Join(", ", list.Members.Select(static one => one.Leaders))}");
        return [.. list.Stores.Select(store => new Uri(_cluster.AddressOf(store.Name, _cluster.MemberNamed(store.Leader))))];

        bool HaveSettled(StoreListResponse current) =>
            current.Stores.All(static store => store.Leader == store.PreferredLeader) || Stopwatch.GetElapsedTime(start) > MaxLeaderWait;
    }

    /// <summary>Waits until all stores are ready, and lists them.</summary>
    public async Task<IReadOnlyList<StoreStatus>> List() => (await AwaitReady("all stores are ready", static _ => true)).Stores;

    public async Task Set(int store, StoreSettings settings) =>
        await _cluster.Admin.StoreSetAsync(new StoreSetRequest { Name = NameOf(store), Settings = settings }, cancellationToken: Stop);

    public Task AddMember() => _cluster.AddHost(Stop);

    /// <summary>Returns the number of moves, once the old replicas' files are deleted.</summary>
    public async Task<int> Rebalance()
    {
        var plan = await _cluster.Admin.StoreRebalanceAsync(new StoreRebalanceRequest(), cancellationToken: Stop);
        await AwaitReady("all replicas have moved", list => list.Members.All(member => DirectoriesAt(member) == member.Replicas));
        return plan.Moves.Count;

        int DirectoriesAt(StoreMember member)
        {
            var root = Path.Combine(_cluster.MemberNamed(member.Name).DataDirectory, "stores");
            return Directory.Exists(root) ? Directory.GetDirectories(root).Length : 0;
        }
    }

    public override async ValueTask DisposeAsync()
    {
        using var cluster = _cluster;
        await cluster.Group.DisposeAsync();
    }

    protected override Task Create(int store) => _cluster.Create(NameOf(store), Stop);

    private static string NameOf(int store) => $"tenant-{store:D3}";

    private async Task<StoreListResponse> AwaitReady(string what, Func<StoreListResponse, bool> holds)
    {
        var start = Stopwatch.GetTimestamp();
        while (true)
        {
            var list = await _cluster.Admin.StoreListAsync(new StoreListRequest(), cancellationToken: Stop);
            var pending = list.Stores.FirstOrDefault(static store => store.State != StoreStatus.Types.State.Ready);
            if (pending is null && holds(list))
            {
                return list;
            }

            if (Stopwatch.GetElapsedTime(start) > Deadline)
            {
                throw new TimeoutException($"Not within {Deadline.TotalSeconds} s: {what}. {pending}");
            }

            await Task.Delay(PollInterval, Stop);
        }
    }
}
