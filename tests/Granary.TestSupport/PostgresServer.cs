using System.Diagnostics;
using System.Globalization;
using Npgsql;

namespace Granary.TestSupport;

/// <summary>
/// A PostgreSQL child process with its own loopback port and data directory. PostgreSQL refuses to run as root, so under root it runs as
/// the user <c>nobody</c>.
/// </summary>
public sealed class PostgresServer : IAsyncDisposable
{
    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(60);

    private readonly string _folder;
    private readonly string _home;
    private Process? _process;

    private PostgresServer(string folder, string home)
    {
        _folder = folder;
        _home = home;
    }

    public int Port { get; } = LoopbackPorts.Take();

    private string DataDirectory => Path.Combine(_home, "data");

    /// <summary>The connection string for the server's own port, or for another port, such as a proxy's.</summary>
    public string ConnectionString(int? port = null) => $"Host=127.0.0.1;Port={port ?? Port};Username=granary;Database=postgres";

    public static Task<PostgresServer> Start(CancellationToken cancellationToken) => Make(
        async made =>
        {
            await made.Require("initdb", ["-D", made.DataDirectory, "-U", "granary", "-A", "trust", "--no-instructions", "--no-sync", "-E", "UTF8", "--locale", "C"], cancellationToken);
            await made.StartAgain(cancellationToken);
        },
        cancellationToken);

    /// <summary>Starts a server that runs until this process exits.</summary>
    public static async Task<PostgresServer> StartForThisProcess()
    {
        var server = await Start(CancellationToken.None);
        AppDomain.CurrentDomain.ProcessExit += (_, _) => server.DisposeAsync().AsTask().Wait(Deadline);
        return server;
    }

    /// <summary>
    /// Starts a synchronous standby from a copy of this server. From then on, this server acknowledges a commit only once it is on the
    /// standby's disk. This server is briefly down during the copy.
    /// </summary>
    public async Task<PostgresServer> StartSynchronousStandby(CancellationToken cancellationToken)
    {
        // pg_basebackup, which could copy a running server, is not installed everywhere that the server is.
        await Kill(cancellationToken);
        var standby = await Make(
            async made =>
            {
                await made.Require("cp", ["-R", DataDirectory, made.DataDirectory], cancellationToken);
                await made.Require("touch", [Path.Combine(made.DataDirectory, "standby.signal")], cancellationToken);
                await StartAgain(cancellationToken);
                await made.StartAgain(cancellationToken, "-c", $"primary_conninfo=host=127.0.0.1 port={Port} user=granary");
            },
            cancellationToken);
        await Execute("ALTER SYSTEM SET synchronous_standby_names = '*'", cancellationToken);
        await Execute("SELECT pg_reload_conf()", cancellationToken);
        await Eventually.Holds(
            "the standby is synchronous",
            async () => await Execute("SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'sync' AND state = 'streaming'", cancellationToken) is 1L,
            Deadline,
            cancellationToken);
        return standby;
    }

    /// <summary>Creates a user that may create a schema and must log in with a password.</summary>
    public async Task RequirePassword(string user, string password, CancellationToken cancellationToken)
    {
        await Execute($"CREATE ROLE {user} LOGIN PASSWORD '{password}'; GRANT CREATE ON DATABASE postgres TO {user}", cancellationToken);
        var rules = Path.Combine(DataDirectory, "pg_hba.conf");
        await File.WriteAllTextAsync(rules, $"host all {user} 127.0.0.1/32 scram-sha-256\n{await File.ReadAllTextAsync(rules, cancellationToken)}", cancellationToken);
        await Execute("SELECT pg_reload_conf()", cancellationToken);
    }

    /// <summary>Promotes a standby to primary.</summary>
    public async Task Promote(CancellationToken cancellationToken)
    {
        if (await Execute("SELECT pg_promote()", cancellationToken) is not true)
        {
            throw new InvalidOperationException("PostgreSQL was not promoted.");
        }
    }

    /// <summary>Starts the server, and waits until it accepts statements.</summary>
    public async Task StartAgain(CancellationToken cancellationToken, params string[] settings)
    {
        _process = Run("postgres", ["-D", DataDirectory, "-h", "127.0.0.1", "-p", Port.ToString(CultureInfo.InvariantCulture), "-k", "", .. settings]);
        _process.OutputDataReceived += static (_, _) => { };
        _process.ErrorDataReceived += static (_, _) => { };
        _process.BeginOutputReadLine();
        _process.BeginErrorReadLine();
        await Eventually.Holds(
            "PostgreSQL takes statements",
            async () =>
            {
                try
                {
                    await Execute("SELECT 1", cancellationToken);
                    return true;
                }
                catch (NpgsqlException) when (!_process.HasExited)
                {
                    return false;
                }
            },
            Deadline,
            cancellationToken);
    }

    /// <summary>
    /// Stops all of the server's processes immediately, without further writes (SIGQUIT, PostgreSQL's immediate shutdown).
    /// </summary>
    public async Task Kill(CancellationToken cancellationToken)
    {
        if (_process is { } process)
        {
            if (!process.HasExited)
            {
                Signals.Send(process, Signals.Quit);
            }

            await process.WaitForExitAsync(cancellationToken);
            process.Dispose();
            _process = null;
        }
    }

    /// <summary>Whether the database records a server as the leader; false if that server is not running.</summary>
    public async Task<bool> IsLedBy(Server server, CancellationToken cancellationToken) =>
        server.IsRunning
        && ((string?)await Execute("SELECT holder FROM granary.leadership", cancellationToken))
            ?.Contains(string.Create(CultureInfo.InvariantCulture, $"process {server.ProcessId})"), StringComparison.Ordinal) is true;

    /// <summary>Marks a running silo as dead (Orleans status 6) in the membership table. The silo exits within a few seconds.</summary>
    public Task TakeForDead(Server server, CancellationToken cancellationToken) => Execute(
        $$"""
        UPDATE granary.silo_table SET version = version + 1;
        UPDATE granary.silo SET version = (SELECT version FROM granary.silo_table), entry = (entry::jsonb || '{"Status": 6}')::text
        WHERE entry::jsonb ->> 'SiloName' = '{{server.MemberName}}'
        """,
        cancellationToken);

    /// <summary>Runs a statement; returns its first value.</summary>
    public Task<object?> Execute(string sql, CancellationToken cancellationToken) => Execute(ConnectionString(), sql, cancellationToken);

    /// <summary>Runs a statement in any database; returns its first value.</summary>
    public static async Task<object?> Execute(string connectionString, string sql, CancellationToken cancellationToken)
    {
        await using var connection = new NpgsqlConnection(connectionString + ";Pooling=false;Timeout=60;Command Timeout=120;GSS Encryption Mode=Disable");
        await connection.OpenAsync(cancellationToken);
        await using var command = new NpgsqlCommand(sql, connection);
        return await command.ExecuteScalarAsync(cancellationToken);
    }

    /// <summary>Creates the tables that Orleans' ADO.NET providers need.</summary>
    public async Task MakeAdoNetTables(CancellationToken cancellationToken)
    {
        using var script = new StreamReader(typeof(PostgresServer).Assembly.GetManifestResourceStream("AdoNetTables.sql")!);
        await Execute(await script.ReadToEndAsync(cancellationToken), cancellationToken);
    }

    public async ValueTask DisposeAsync()
    {
        await Kill(CancellationToken.None);
        Directory.Delete(_home, recursive: true);
    }

    private static async Task<PostgresServer> Make(Func<PostgresServer, Task> starting, CancellationToken cancellationToken)
    {
        var server = new PostgresServer(Needs.Use(Need.Postgres), Directory.CreateTempSubdirectory("granary-postgres-").FullName);
        try
        {
            await Unprivileged.Own(server._home, cancellationToken);
            await starting(server);
            return server;
        }
        catch
        {
            await server.DisposeAsync();
            throw;
        }
    }

    private async Task Require(string program, string[] arguments, CancellationToken cancellationToken) =>
        Require(await Tool.End(Run(program, arguments), cancellationToken));

    private Process Run(string program, string[] arguments) =>
        Unprivileged.Start(Path.Combine(_folder, program) is var own && File.Exists(own) ? own : program, arguments);

    private static void Require(Tool run)
    {
        if (run.ExitCode != 0)
        {
            throw new InvalidOperationException($"PostgreSQL cannot be set up: {run.All}");
        }
    }
}
