namespace Granary.Testing;

/// <summary>
/// A Granary cluster with its own PostgreSQL server. Optionally, each member has one proxy for its database connections and one for
/// incoming peer connections, which a test can cut, and a small disk, which a test can fill.
/// </summary>
public sealed class PostgresGroup : IAsyncDisposable
{
    private readonly List<TcpProxy> _wires = [];
    private readonly List<TcpProxy> _peerWires = [];
    private readonly List<Server> _servers = [];
    private readonly List<SmallDisk> _disks = [];

    private readonly bool _hasWires;
    private readonly int? _diskMebibytes;
    private readonly string[] _flags;

    private PostgresGroup(PostgresServer database, bool hasWires, int? diskMebibytes, string[] flags)
    {
        Database = database;
        _hasWires = hasWires;
        _diskMebibytes = diskMebibytes;
        _flags = flags;
    }

    public PostgresServer Database { get; }

    public IReadOnlyList<Server> Servers => _servers;

    /// <summary>Starts the members one at a time, waiting for each to be ready.</summary>
    /// <param name="size">The number of members.</param>
    /// <param name="hasWires">
    /// Whether connections pass through proxies. Pass false in benchmarks: a proxy adds latency and uses the measuring process's CPU.
    /// </param>
    /// <param name="cancellationToken">A token that cancels the operation.</param>
    public static Task<PostgresGroup> Start(int size, bool hasWires, CancellationToken cancellationToken) =>
        Start(size, hasWires, diskMebibytes: null, cancellationToken);

    /// <summary>Starts the members with extra flags, on disks of the given size, or on the machine's disk if the size is null.</summary>
    public static async Task<PostgresGroup> Start(int size, bool hasWires, int? diskMebibytes, CancellationToken cancellationToken, params string[] flags)
    {
        var group = new PostgresGroup(await PostgresServer.Start(cancellationToken), hasWires, diskMebibytes, flags);
        try
        {
            for (var i = 0; i < size; i++)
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

    /// <summary>Starts another member, and returns when it is ready.</summary>
    public async Task<Server> Grow(CancellationToken cancellationToken)
    {
        var peerPort = LoopbackPorts.Take();
        var server = Server.NotStarted(
            Product.Granary,
            [
                "--engine=postgres",
                $"--postgres={Database.ConnectionString(Wire(_wires, Database.Port))}",
                $"--listen-peer-urls=http://127.0.0.1:{peerPort}",
                $"--initial-advertise-peer-urls=http://127.0.0.1:{Wire(_peerWires, peerPort)}",
                .. _flags,
            ]);
        _servers.Add(server);
        if (_diskMebibytes is { } mebibytes)
        {
            _disks.Add(SmallDisk.Over(server.Home, mebibytes));
        }

        await server.StartAgain(cancellationToken);
        return server;
    }

    /// <summary>The proxy between a member and the database.</summary>
    public TcpProxy WireOf(Server server) => _wires[_servers.IndexOf(server)];

    /// <summary>The proxy for the other members' connections to a member.</summary>
    public TcpProxy PeerWireOf(Server server) => _peerWires[_servers.IndexOf(server)];

    /// <summary>The disk that holds a member's data directory.</summary>
    public SmallDisk DiskOf(Server server) => _disks[_servers.IndexOf(server)];

    /// <summary>The running member that the database records as the leader; null if there is none.</summary>
    public async Task<Server?> Leader(CancellationToken cancellationToken)
    {
        foreach (var server in _servers)
        {
            if (await Database.IsLedBy(server, cancellationToken))
            {
                return server;
            }
        }

        return null;
    }

    /// <summary>Waits for a leader, and returns it.</summary>
    public async Task<Server> AwaitLeader(TimeSpan deadline, CancellationToken cancellationToken)
    {
        Server? leader = null;
        await Eventually.Holds("there is a leader", async () => (leader = await Leader(cancellationToken)) is not null, deadline, cancellationToken);
        return leader!;
    }

    /// <summary>Restarts the stopped members as an operator would. A removed member rejoins with an empty data directory.</summary>
    public async Task Mend(CancellationToken cancellationToken)
    {
        foreach (var server in _servers.Where(static server => !server.IsRunning))
        {
            await server.Kill(cancellationToken);
            try
            {
                await server.StartAgain(cancellationToken);
            }
            catch (InvalidOperationException) when (server.Log.TrimEnd().Split('\n')[^1].Contains("permanently removed from the cluster", StringComparison.Ordinal))
            {
                Directory.Delete(server.DataDirectory, recursive: true);
                await server.StartAgain(cancellationToken);
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var disk in _disks)
        {
            disk.Dispose();
        }

        foreach (var server in _servers)
        {
            await server.DisposeAsync();
        }

        foreach (var wire in _wires.Concat(_peerWires))
        {
            await wire.DisposeAsync();
        }

        await Database.DisposeAsync();
    }

    private int Wire(List<TcpProxy> wires, int port)
    {
        if (!_hasWires)
        {
            return port;
        }

        wires.Add(TcpProxy.To(port));
        return wires[^1].Port;
    }
}
