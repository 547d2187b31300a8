using Granary.Nemesis.Tests.Machines;

namespace Granary.Nemesis.Tests;

/// <summary>Owns the members of a scenario, with their clocks and disks.</summary>
internal sealed class Testbed(Scenario scenario) : IAsyncDisposable
{
    private const string CheapLogins = "--bcrypt-cost=4";

    // Small enough that the log is truncated constantly, and a wiped member starts from a base snapshot.
    private const string SnapshotBytes = "--postgres-snapshot-bytes=50000";
    private const string RaftLogBytes = "--raft-log-bytes=200000";

    private readonly Dictionary<Server, (MachineClock Clock, VolatileDisk Disk)> _machines = [];
    private readonly DelayLine? _delay = scenario.IsDistant ? new(TimeSpan.FromMilliseconds(5)) : null;
    private MemberGroup? _group;

    public MemberGroup Group => _group ?? throw new InvalidOperationException("The testbed has not started.");

    public Server? Witness => scenario.HasWitness ? Group.Servers[^1] : null;

    /// <summary>The members that serve clients.</summary>
    public IReadOnlyList<Server> FullMembers => [.. Group.Servers.Where(server => server != Witness)];

    public MachineClock ClockOf(Server server) => _machines[server].Clock;

    public VolatileDisk DiskOf(Server server) => _machines[server].Disk;

    public async Task Start(CancellationToken cancellationToken)
    {
        int? diskMebibytes = scenario.HasMachines ? null : 512;
        if (scenario.Engine == ClusterEngine.Raft)
        {
            var raft = new RaftGroup(Product.Granary, RaftLogBytes, CheapLogins) { HasWires = true, DiskMebibytes = diskMebibytes };
            _group = raft;
            raft.Prepare(scenario.Members).ToList().ForEach(server => raft.PeerWireOf(server).Delay = _delay);
        }
        else
        {
            var postgres = await PostgresGroup.Start(0, hasWires: true, diskMebibytes, cancellationToken, SnapshotBytes, CheapLogins);
            _group = postgres;
            while (postgres.Servers.Count < scenario.Members)
            {
                postgres.PrepareJoiner();
            }
        }

        Witness?.Flags.Add("--witness");
        foreach (var server in Group.Servers)
        {
            // A founder of a later release could raise the cluster version before an old one has started.
            server.Program = scenario.IsMixed ? await Releases.Program(Releases.Last, cancellationToken) : null;
            if (scenario.HasMachines)
            {
                var (clock, disk) = _machines[server] = (new MachineClock(server), new VolatileDisk(server.Home));
                await clock.Install(cancellationToken);
                await disk.Format();
            }
        }

        await Group.Mend(cancellationToken);
        foreach (var server in Group.Servers.Where((_, index) => scenario.IsMixed && index % 2 == 1))
        {
            await server.Stop(cancellationToken);
            server.Program = null;
            await server.StartAgain(cancellationToken);
        }
    }

    public async ValueTask DisposeAsync()
    {
        using var delay = _delay;
        await using var group = _group;
        foreach (var (clock, disk) in _machines.Values)
        {
            clock.Dispose();
            await disk.DisposeAsync();
        }
    }
}
