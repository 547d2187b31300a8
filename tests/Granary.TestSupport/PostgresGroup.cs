namespace Granary.TestSupport;

/// <summary>A Granary cluster with its own PostgreSQL server. With proxies, each member also has one for its database connections.</summary>
public sealed class PostgresGroup : MemberGroup
{
    private readonly List<TcpProxy> _wires = [];
    private readonly string[] _flags;

    private PostgresGroup(PostgresServer database, string[] flags) => (Database, _flags) = (database, flags);

    public PostgresServer Database { get; }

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
        var group = new PostgresGroup(await PostgresServer.Start(cancellationToken), flags) { HasWires = hasWires, DiskMebibytes = diskMebibytes };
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

    /// <summary>Creates a member without starting it.</summary>
    public Server PrepareJoiner()
    {
        _wires.AddRange(HasWires ? [TcpProxy.To(Database.Port)] : []);
        var connection = Database.ConnectionString(HasWires ? _wires[^1].Port : Database.Port);
        return NewMember(Product.Granary, ["--engine=postgres", $"--postgres={connection}", .. _flags]);
    }

    public override async Task<Server> Grow(CancellationToken cancellationToken)
    {
        var server = PrepareJoiner();
        await server.StartAgain(cancellationToken);
        return server;
    }

    /// <summary>The proxy between a member and the database.</summary>
    public TcpProxy WireOf(Server server) => _wires[IndexOf(server)];

    /// <summary>The running member that the database records as the leader; null if there is none.</summary>
    public override async Task<Server?> Leader(CancellationToken cancellationToken)
    {
        foreach (var server in Servers)
        {
            if (await Database.IsLedBy(server, cancellationToken))
            {
                return server;
            }
        }

        return null;
    }

    public override async Task Mend(CancellationToken cancellationToken)
    {
        foreach (var server in Servers.Where(static server => !server.IsRunning))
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
            catch (InvalidOperationException) when (server.Program is not null && WasOvertakenByTruncation(server))
            {
                // A release exits if the log is truncated past its replica while its silo starts. A supervisor would restart it.
                await server.StartAgain(cancellationToken);
            }
        }
    }

    protected override async ValueTask DisposeRest()
    {
        foreach (var wire in _wires)
        {
            await wire.DisposeAsync();
        }

        await Database.DisposeAsync();
    }

    private static bool WasOvertakenByTruncation(Server server) =>
        server.Log.TrimEnd().Split('\n')[^1].Contains("which the log no longer contains", StringComparison.Ordinal);
}
