using Grpc.Core;

namespace Granary.Cluster.Tests.Postgres;

/// <summary>The base of tests of a cluster with its own PostgreSQL server.</summary>
public abstract class PostgresTest : ClusterTest, IAsyncLifetime
{
    private readonly List<Server> _servers = [];

    protected PostgresServer Database { get; private set; } = null!;

    public async ValueTask InitializeAsync() => Database = await PostgresServer.Start(Cancellation);

    public async ValueTask DisposeAsync()
    {
        // Disposing a native server that was missing code throws. The other servers and the database are still stopped.
        await using (Database)
        {
            await Task.WhenAll(_servers.Select(static server => server.DisposeAsync().AsTask()));
        }

        GC.SuppressFinalize(this);
    }

    /// <summary>Starts a server that becomes the leader.</summary>
    protected Task<Server> Leader(params string[] flags) => Leader(null, flags);

    /// <param name="port">The port through which the server reaches the database.</param>
    /// <param name="flags">Additional flags.</param>
    protected async Task<Server> Leader(int? port, params string[] flags)
    {
        var server = NotStarted(port, flags);
        await server.StartAgain(Cancellation);
        return server;
    }

    /// <summary>Starts a server that becomes a follower, because there already is a leader.</summary>
    protected Task<Server> Follower(params string[] flags) => Leader(null, flags);

    protected Server NotStarted(int? port, params string[] flags) => Over(Database.ConnectionString(port), flags);

    /// <param name="connection">The server's connection string.</param>
    /// <param name="flags">Additional flags.</param>
    protected Server Over(string connection, params string[] flags)
    {
        var server = Server.NotStarted(Product.Granary, ["--engine=postgres", $"--postgres={connection}", .. flags]);
        _servers.Add(server);
        return server;
    }

    /// <summary>Waits until a follower has become the leader and serves requests.</summary>
    protected Task Leads(Server server) => Eventually.Holds(
        "it leads",
        async () =>
        {
            try
            {
                // A follower serves requests too, so a response alone proves nothing.
                return await Database.IsLedBy(server, Cancellation) && await Get(server, "leads") is null;
            }
            catch (RpcException)
            {
                return false;
            }
        },
        Generous,
        Cancellation);

    protected async Task<long> Scalar(string sql) => (long)(await Database.Execute(sql, Cancellation))!;

    /// <summary>From now on, the table <c>appends</c> records the value of synchronous_commit with which the first segment of the log is written.</summary>
    protected Task RecordSynchronousCommit() => Database.Execute(
        """
        CREATE TABLE public.appends (setting text);
        CREATE FUNCTION record_append() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO public.appends VALUES (current_setting('synchronous_commit')); RETURN NULL; END $$;
        CREATE TRIGGER record_append AFTER INSERT ON granary.log EXECUTE FUNCTION record_append()
        """,
        Cancellation);
}
