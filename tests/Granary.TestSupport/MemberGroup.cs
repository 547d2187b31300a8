namespace Granary.TestSupport;

/// <summary>A cluster of server processes.</summary>
public abstract class MemberGroup : IAsyncDisposable
{
    private readonly List<Server> _servers = [];
    private readonly List<string> _peerUrls = [];
    private readonly List<TcpProxy> _peerWires = [];
    private readonly List<SmallDisk> _disks = [];

    /// <summary>Whether connections pass through proxies, which a test can cut. Not for benchmarks: a proxy adds latency and uses the measuring process's CPU.</summary>
    public bool HasWires { get; init; }

    /// <summary>The size of each member's own disk, which a test can fill; null for the machine's disk.</summary>
    public int? DiskMebibytes { get; init; }

    /// <summary>The program of the members that are created from now on; null for the program under test.</summary>
    public string? Program { get; set; }

    public IReadOnlyList<Server> Servers => _servers;

    public string Logs => string.Join('\n', _servers.Select(static server => $"== {server.Endpoint}\n{server.Log}"));

    /// <summary>Starts a cluster with the default settings. The engine applies only to Granary.</summary>
    public static async Task<MemberGroup> Start(Product product, ClusterEngine engine, int size, CancellationToken cancellationToken) =>
        product == Product.Granary && engine == ClusterEngine.Postgres
            ? await PostgresGroup.Start(size, hasWires: false, cancellationToken)
            : await RaftGroup.Start(product, size, cancellationToken);

    /// <summary>Starts a cluster of a program that embeds the server.</summary>
    public static async Task<MemberGroup> Start(string program, ClusterEngine engine, int size, CancellationToken cancellationToken)
    {
        MemberGroup group = engine == ClusterEngine.Raft
            ? new RaftGroup(Product.Granary)
            : await PostgresGroup.Start(0, hasWires: false, cancellationToken);
        try
        {
            group.Program = program;
            if (group is RaftGroup raft)
            {
                await raft.Found(size, cancellationToken);
            }

            while (group.Servers.Count < size)
            {
                await group.Grow(cancellationToken);
            }

            return group;
        }
        catch
        {
            await group.DisposeAsync();
            throw;
        }
    }

    /// <summary>Adds and starts another member, and returns when it is ready.</summary>
    public abstract Task<Server> Grow(CancellationToken cancellationToken);

    /// <summary>The running member that is the leader; null if there is none.</summary>
    public abstract Task<Server?> Leader(CancellationToken cancellationToken);

    /// <summary>Restarts the stopped members as an operator would. A removed member rejoins with an empty data directory.</summary>
    public abstract Task Mend(CancellationToken cancellationToken);

    /// <summary>Waits for a leader, and returns it.</summary>
    public async Task<Server> AwaitLeader(TimeSpan deadline, CancellationToken cancellationToken)
    {
        Server? leader = null;
        await Eventually.Holds("there is a leader", async () => (leader = await Leader(cancellationToken)) is not null, deadline, cancellationToken);
        return leader!;
    }

    /// <summary>The URL at which the other members reach a member.</summary>
    public string PeerUrlOf(Server server) => _peerUrls[IndexOf(server)];

    /// <summary>The proxy for the other members' connections to a member.</summary>
    public TcpProxy PeerWireOf(Server server) => _peerWires[IndexOf(server)];

    /// <summary>The disk that holds a member's data directory.</summary>
    public SmallDisk DiskOf(Server server) => _disks[IndexOf(server)];

    /// <summary>Drops the traffic between a running member and others, in both directions, until <see cref="Heal"/>.</summary>
    /// <returns>An action that ends only this partition.</returns>
    public Action Partition(Server server, IEnumerable<Server> others)
    {
        Needs.Use(Need.Linux);
        var running = others.Where(static other => other.IsRunning).ToList();
        var silenced = running.ConvertAll(other => (Wire: PeerWireOf(other), Client: server.ProcessId));
        var own = PeerWireOf(server);
        if (running is [var one])
        {
            silenced.Add((own, one.ProcessId));
        }
        else
        {
            // Finding the process of each new connection is slow.
            own.Set(TcpProxy.Wire.Silent);
        }

        silenced.ForEach(static link => link.Wire.Silence(link.Client));
        return () =>
        {
            silenced.ForEach(static link => link.Wire.EndSilence(link.Client));
            if (running.Count != 1)
            {
                own.Reconnect();
            }
        };
    }

    /// <summary>Resets one running member's end of its connections with another, whose end stays open and silent.</summary>
    public void HalfOpen(Server reset, Server silent)
    {
        Needs.Use(Need.Linux);
        PeerWireOf(silent).HalfOpen(reset.ProcessId, resetsClient: true);
        PeerWireOf(reset).HalfOpen(silent.ProcessId, resetsClient: false);
    }

    public void Heal() => _peerWires.ForEach(static wire => wire.EndSilence());

    public async ValueTask DisposeAsync()
    {
        _disks.ForEach(static disk => disk.Dispose());
        try
        {
            await Task.WhenAll(_servers.Select(static server => server.DisposeAsync().AsTask()));
        }
        finally
        {
            await Task.WhenAll(_peerWires.Select(static wire => wire.DisposeAsync().AsTask()));
            await DisposeRest();
        }

        GC.SuppressFinalize(this);
    }

    protected virtual ValueTask DisposeRest() => default;

    protected int IndexOf(Server server) => _servers.IndexOf(server);

    /// <summary>Creates a member without starting it.</summary>
    protected Server NewMember(Product product, string[] flags)
    {
        var server = Server.NotStarted(product, flags);
        server.Program = Program;
        var listen = new Uri(server.PeerAddress);
        _servers.Add(server);
        _peerWires.AddRange(HasWires ? [TcpProxy.To(listen.Port)] : []);
        _peerUrls.Add($"{listen.Scheme}://127.0.0.1:{(HasWires ? _peerWires[^1].Port : listen.Port)}");
        _disks.AddRange(DiskMebibytes is { } mebibytes ? [SmallDisk.Over(server.Home, mebibytes)] : []);
        server.Flags.Insert(0, $"--name={server.MemberName}");
        server.Flags.Insert(0, $"--listen-peer-urls={server.PeerAddress}");
        server.Flags.Insert(0, $"--initial-advertise-peer-urls={_peerUrls[^1]}");
        return server;
    }
}
