using Granary.Nemesis.Tests.Machines;
using Granary.Nemesis.Tests.Scenarios;

namespace Granary.Nemesis.Tests;

/// <summary>Owns the members of a scenario, with their machines and disks.</summary>
internal sealed class Testbed : IAsyncDisposable
{
    private readonly Scenario _scenario;
    private readonly string _shared = Directory.CreateTempSubdirectory("granary-nemesis-").FullName;
    private readonly Dictionary<Server, Machine> _machines = [];
    private readonly Dictionary<Server, VolatileDisk> _disks = [];
    private readonly Dictionary<Server, string> _clientUrls = [];
    private readonly DelayLine? _delay;
    private MemberGroup? _group;

    public Testbed(Scenario scenario)
    {
        _scenario = scenario;
        _delay = scenario.Has(Feature.Distance) ? new(TimeSpan.FromMilliseconds(5)) : null;
        Settings = new MemberSettings(scenario, _shared);
    }

    public MemberSettings Settings { get; }

    public MemberGroup Group => _group ?? throw new InvalidOperationException("The testbed has not started.");

    /// <summary>Null unless the scenario has named stores.</summary>
    public StoreCluster? Stores { get; private set; }

    public string Logs => _group?.Logs ?? "";

    public Server? Witness => _scenario.Has(Feature.Witness) ? Group.Servers[_scenario.Voters - 1] : null;

    /// <summary>The members that serve clients.</summary>
    public IReadOnlyList<Server> FullMembers => [.. Group.Servers.Where(server => server != Witness)];

    /// <summary>The members that can be the leader.</summary>
    public IReadOnlyList<Server> FullVoters => [.. Group.Servers.Take(_scenario.FullVoters)];

    public IReadOnlyList<Server> ReadReplicas => [.. Group.Servers.Skip(_scenario.Voters)];

    /// <summary>A witness takes no replicas, so the first read replica shares its zone.</summary>
    public string ZoneOf(Server server) => Stores!.ZoneOf(ReadReplicas is [var first, ..] && first == server ? Witness ?? server : server);

    public Machine MachineOf(Server server) => _machines[server];

    public VolatileDisk DiskOf(Server server) => _disks[server];

    /// <param name="store">Null for the default store.</param>
    public string ClientUrlOf(Server server, string? store) =>
        store is null ? _clientUrls[server] : $"{new Uri(_clientUrls[server]).Scheme}://{Stores!.EndpointOf(store, server)}";

    public async Task Start(CancellationToken cancellationToken)
    {
        await CreateMembers(cancellationToken);
        var release = _scenario.Has(Feature.LastRelease) ? await Releases.Program(Releases.Last, cancellationToken) : null;
        foreach (var (index, server) in Group.Servers.Index())
        {
            _clientUrls[server] = Settings.Apply(server, index);
            Stores?.Prepare(server).Flags.Add($"--zone={ZoneOf(server)}");
            Group.PeerWireOf(server).Delay = _delay;
            _machines[server] = new Machine(server);
            await _machines[server].Install(cancellationToken);
            if (_scenario.Has(Feature.PowerCuts))
            {
                _disks[server] = new VolatileDisk(server.Home);
                await _disks[server].Format();
            }

            // A founder of a later release could raise the cluster version before an old one has started.
            server.Program = release;
        }

        await Group.Mend(cancellationToken);
        foreach (var server in Group.Servers.Skip(1).Where(_ => release is not null))
        {
            await server.Stop(cancellationToken);
            server.Program = null;
            await server.StartAgain(cancellationToken);
        }

        foreach (var store in _scenario.Stores)
        {
            await Stores!.Create(store, cancellationToken, request => request.Settings.QuotaBytes = _scenario.QuotaBytes);
        }
    }

    public async ValueTask DisposeAsync()
    {
        using var delay = _delay;
        using var stores = Stores;
        try
        {
            await using var group = _group;
            foreach (var disk in _disks.Values)
            {
                await disk.DisposeAsync();
            }
        }
        finally
        {
            _machines.Values.ToList().ForEach(static machine => machine.Dispose());
            Directory.Delete(_shared, recursive: true);
        }
    }

    private async Task CreateMembers(CancellationToken cancellationToken)
    {
        // With less than a gibibyte free, the store collects blob garbage early.
        var hasMuchData = _scenario.Has(Feature.SteadyOverwrites) || _scenario.HasStores;
        int? diskMebibytes = _scenario.Has(Feature.PowerCuts) ? null : _scenario.HasHugeRevision ? 4096 : hasMuchData ? 1024 : 512;
        if (_scenario.Engine == Engine.Postgres)
        {
            var postgres = await PostgresGroup.Start(0, hasWires: true, diskMebibytes, cancellationToken, Settings.CommonFlags);
            _group = postgres;
            while (postgres.Servers.Count < _scenario.Voters)
            {
                postgres.PrepareJoiner();
            }

            return;
        }

        var raft = new RaftGroup(Product.Granary, Settings.CommonFlags) { HasWires = true, DiskMebibytes = diskMebibytes };
        _group = raft;
        Stores = _scenario.HasStores ? new StoreCluster(raft) : null;
        raft.Prepare(_scenario.Voters);
        for (var i = 0; i < _scenario.ReadReplicas; i++)
        {
            raft.PrepareReadReplica();
        }
    }
}
