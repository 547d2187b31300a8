using System.Data;
using Granary.Replication.Engines;
using Granary.Replication.Roles;
using Npgsql;

namespace Granary.Replication.Postgres;

/// <summary>One connection to the primary, with the settings that the log depends on. It is not thread-safe.</summary>
/// <remarks>
/// Behind a pooler in transaction mode, each transaction may run on another backend, which other clients also use. Session state would be missing
/// from our next transaction and would leak into theirs. So behind any proxy, each statement is sent together with a statement that applies the settings
/// to that transaction only, and nothing is prepared. A proxy is recognized by the process ID in its greeting, which is not the backend's.
/// </remarks>
public sealed class PostgresSession : IDisposable
{
    private const int FirstVersionWithTransactionTimeout = 17;

    // Timeouts are enforced by the client. The limit on idle transactions releases the locks of a member that has stalled.
    private static readonly (string Name, string Value)[] Timeouts = [("statement_timeout", "'0'"), ("lock_timeout", "'0'"), ("idle_in_transaction_session_timeout", "'10s'")];

    // A prepared append keeps its plan. Planned on an empty segment, it would scan that segment while it fills. The cost of a disabled scan would trigger JIT.
    private static readonly (string Name, string Value)[] OfDirectConnections =
        [("enable_seqscan", "'off'"), ("jit", "'off'"), ("tcp_keepalives_idle", "'10'"), ("tcp_keepalives_interval", "'5'"), ("tcp_keepalives_count", "'3'")];

    private readonly NpgsqlDataSource _source;

    private PostgresSession(NpgsqlDataSource source)
    {
        _source = source;
        Connection = source.CreateConnection();
    }

    internal NpgsqlConnection Connection { get; }

    /// <summary>The statement that must precede each statement in its transaction; null on a direct connection.</summary>
    internal string? Preamble { get; private set; }

    /// <summary>Whether the connection has failed, which the keep-alive may detect between two statements.</summary>
    internal bool IsBroken => Connection.State != ConnectionState.Open;

    /// <summary>Creates a statement with the parameters $1, $2 and so on.</summary>
    public PostgresStatement Sql(string sql, params object[] values) => new(this, sql, values);

    /// <summary>Starts a transaction, which is rolled back unless it is committed.</summary>
    public NpgsqlTransaction BeginTransaction() => Connection.BeginTransaction();

    public void Dispose()
    {
        // The other pooled connections lead to the same server, and each would cost a timeout before the host name is resolved again.
        if (IsBroken)
        {
            _source.Clear();
        }

        Connection.Dispose();
    }

    /// <exception cref="NpgsqlException">The primary is unreachable.</exception>
    /// <exception cref="EngineFailedException">The database may lose acknowledged writes.</exception>
    internal static PostgresSession Open(NpgsqlDataSource source, DurabilityChecks waived)
    {
        var session = new PostgresSession(source);
        try
        {
            session.Connection.Open();
            session.Configure(waived);
            return session;
        }
        catch
        {
            session.Dispose();
            throw;
        }
    }

    /// <summary>Runs several statements without parameters. It sends no preamble, so call it in a transaction that has already run a statement.</summary>
    internal void RunScript(string sql, int timeoutSeconds = PostgresDatabase.CommandTimeoutSeconds)
    {
        using var command = new NpgsqlCommand(sql, Connection) { CommandTimeout = timeoutSeconds };
        command.ExecuteNonQuery();
    }

    /// <summary>
    /// Runs a change that counts only if it is durable. A commit that is canceled while it waits for a synchronous standby succeeds with a warning,
    /// although no standby has it. That is treated as an unknown outcome, and so is a statement that took as long as its timeout.
    /// </summary>
    /// <exception cref="NpgsqlException">The change failed, or its outcome is unknown.</exception>
    internal T Durably<T>(int timeoutSeconds, Func<T> change)
    {
        string? warning = null;
        void Record(object sender, NpgsqlNoticeEventArgs notice) => warning = notice.Notice.SqlState is ['0', '1', ..] ? notice.Notice.MessageText : warning;
        Connection.Notice += Record;
        try
        {
            var start = BootClock.Instance.GetTimestamp();
            var result = change();
            return warning is null && BootClock.Instance.GetElapsedTime(start) < TimeSpan.FromSeconds(timeoutSeconds)
                ? result
                : throw new NpgsqlException($"PostgreSQL did not confirm that the change is durable: {warning ?? "it took too long"}");
        }
        finally
        {
            Connection.Notice -= Record;
        }
    }

    private void Configure(DurabilityChecks waived)
    {
        List<(string Name, string Value)> settings = [.. Timeouts];
        if (Connection.PostgreSqlVersion.Major >= FirstVersionWithTransactionTimeout)
        {
            settings.Add(("transaction_timeout", "'0'"));
        }

        if (!waived.HasFlag(DurabilityChecks.SynchronousCommit))
        {
            settings.Add(("synchronous_commit", "CASE current_setting('synchronous_commit') WHEN 'remote_apply' THEN 'remote_apply' ELSE 'on' END"));
        }

        var (isProxied, isReadOnly, hasFsync, hasFullPageWrites) = Sql(
            $"""
            SELECT pg_backend_pid() <> $1, current_setting('transaction_read_only')::boolean, current_setting('fsync')::boolean, current_setting('full_page_writes')::boolean,
                {SetConfig([.. settings, .. OfDirectConnections], isLocal: "pg_backend_pid() <> $1")}
            """,
            Connection.ProcessID).Rows(static row => (row.GetBoolean(0), row.GetBoolean(1), row.GetBoolean(2), row.GetBoolean(3)))[0];
        if (isReadOnly)
        {
            // After a failover the host name may already point to the new primary, which only a new connection reaches.
            _source.Clear();
            throw new NpgsqlException("the server is read-only, so it is not the primary");
        }

        Require(hasFsync || waived.HasFlag(DurabilityChecks.Fsync), "fsync");
        Require(hasFullPageWrites || waived.HasFlag(DurabilityChecks.FullPageWrites), "full_page_writes");
        Preamble = isProxied ? $"SELECT {SetConfig(settings, isLocal: "true")}" : null;
    }

    private static string SetConfig(List<(string Name, string Value)> settings, string isLocal) =>
        string.Join(", ", settings.Select(setting => $"set_config('{setting.Name}', {setting.Value}, {isLocal})"));

    private static void Require(bool isSafe, string setting)
    {
        if (!isSafe)
        {
            throw new EngineFailedException(
                $"PostgreSQL has {setting} = off, so it may lose acknowledged writes: turn it on, or use --postgres-allow-loss={setting} if the storage is durable without it");
        }
    }
}
