using Granary.TestSupport;

namespace Granary.Benchmarks.Stores;

/// <summary>An etcd cluster for each store.</summary>
internal sealed class EtcdFleet(StoresOptions options, CancellationToken stop) : StoreFleet(options, stop)
{
    private readonly List<RaftGroup> _clusters = [];

    public override IEnumerable<Server> Servers => _clusters.SelectMany(static cluster => cluster.Servers);

    public override IEnumerable<Server> ServersOn(int machine) => _clusters.Select(cluster => cluster.Servers[machine]);

    public override Uri EndpointOf(int store, int machine) => new(_clusters[store].Servers[machine].Address);

    // An etcd member's start completes only after it has committed a write.
    public override Task AwaitReady() => Task.CompletedTask;

    public override async Task<Uri[]> Leaders()
    {
        List<Uri> leaders = [];
        foreach (var cluster in _clusters)
        {
            leaders.Add(new Uri((await cluster.AwaitLeader(Deadline, Stop)).Address));
        }

        return [.. leaders];
    }

    public override async ValueTask DisposeAsync() =>
        await Task.WhenAll(_clusters.Select(static cluster => cluster.DisposeAsync().AsTask()));

    protected override async Task Create(int store) => _clusters.Add(await RaftGroup.Start(Product.Etcd, Machines, Stop, Options.Flags));
}
