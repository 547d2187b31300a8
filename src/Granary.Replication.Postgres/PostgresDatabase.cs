using System.Text;
using Granary.Replication.Engines;
using Granary.Settings;
using Microsoft.Extensions.Logging;
using Npgsql;

namespace Granary.Replication.Postgres;

/// <summary>The database that holds the log: connections to its primary, and the names of the tables.</summary>
public sealed class PostgresDatabase : IDisposable
{
    // The default timeout of a statement. After it, the outcome of the statement is checked over a new connection.
    public const int CommandTimeoutSeconds = 3;

    // PostgreSQL truncates longer identifiers, so two long names could denote one schema.
    private const int MaxSchemaBytes = 63;

    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(100);

    private readonly NpgsqlDataSource _source;
    private readonly DurabilityChecks _waived;

    /// <exception cref="EngineFailedException">The connection string or the schema name is invalid.</exception>
    public PostgresDatabase(PostgresOptions options)
    {
        if (Encoding.UTF8.GetByteCount(options.Schema) is 0 or > MaxSchemaBytes || options.Schema.Any(char.IsControl)
            || PasswordText.MayBeIn(options.Schema))
        {
            throw new EngineFailedException($"--postgres-schema must be a name of 1 to {MaxSchemaBytes} bytes without control characters");
        }

        _waived = options.WaivedChecks;
        SchemaName = options.Schema;
        Schema = $"\"{options.Schema.Replace("\"", "\"\"", StringComparison.Ordinal)}\"";
        Log = new SegmentedTable(Schema, "log", PostgresSchema.LogSegments);
        SnapshotChunks = new SegmentedTable(Schema, "snapshot_chunk", PostgresSchema.ChunkSegments);
        try
        {
            var settings = new NpgsqlConnectionStringBuilder(options.ConnectionString);
            Location = $"postgres {settings.Host}/{settings.Database ?? settings.Username} schema {options.Schema}";
            _source = Build(settings);
        }
        catch (Exception exception) when (exception is ArgumentException or NotSupportedException or InvalidOperationException or FormatException)
        {
            // Npgsql's message may quote the string.
            throw new EngineFailedException("the connection string cannot be used: Npgsql rejects this combination of settings");
        }
    }

    /// <summary>The row that names the leader. Each heartbeat updates it.</summary>
    public string Leadership => $"{Schema}.leadership";

    /// <summary>
    /// The row that names the member that may append. Only the next leader updates it. If each append updated a row, PostgreSQL would keep and scan
    /// all of its versions while any long transaction, such as a dump, is open.
    /// </summary>
    public string Writer => $"{Schema}.writer";

    /// <summary>The complete base snapshots.</summary>
    public string Snapshots => $"{Schema}.snapshot";

    /// <summary>The row that names the member that may write a base snapshot.</summary>
    public string SnapshotWriter => $"{Schema}.snapshot_writer";

    /// <summary>The members of the cluster.</summary>
    public string Members => $"{Schema}.member";

    /// <summary>The self-signed certificates of members.</summary>
    public string MemberCertificates => $"{Schema}.member_certificate";

    /// <summary>Orleans' membership entries.</summary>
    public string Silos => $"{Schema}.silo";

    /// <summary>The version of Orleans' membership table, and the name of the cluster.</summary>
    public string SiloTable => $"{Schema}.silo_table";

    /// <summary>Host, database and schema, for messages.</summary>
    public string Location { get; }

    /// <summary>The schema's name as it was given.</summary>
    internal string SchemaName { get; }

    /// <summary>The schema's name as a quoted identifier.</summary>
    internal string Schema { get; }

    /// <summary>The records.</summary>
    internal SegmentedTable Log { get; }

    /// <summary>The contents of base snapshots.</summary>
    internal SegmentedTable SnapshotChunks { get; }

    /// <summary>The SQL condition that the process named in <see cref="Leadership"/> or <see cref="Writer"/> is still a member.</summary>
    public string HasMember(string table) => $"EXISTS (SELECT 1 FROM {Members} AS member WHERE member.id = {table}.member_id AND member.silo = {table}.silo)";

    /// <inheritdoc cref="PostgresSession.Open"/>
    public PostgresSession Connect() => PostgresSession.Open(_source, _waived);

    /// <summary>Runs work in a new session on the thread pool.</summary>
    /// <exception cref="NpgsqlException">A statement failed.</exception>
    /// <exception cref="EngineFailedException">The database cannot be used.</exception>
    public Task<T> Run<T>(Func<PostgresSession, T> work) => Task.Run(() =>
    {
        using var session = Connect();
        return work(session);
    });

    /// <summary>Like <see cref="Run"/>, with the exceptions of an engine.</summary>
    /// <exception cref="EngineUnavailableException">The failure is transient.</exception>
    /// <exception cref="EngineFailedException">The failure is permanent.</exception>
    public async Task<T> Attempt<T>(Func<PostgresSession, T> work)
    {
        try
        {
            return await Run(work).ConfigureAwait(false);
        }
        catch (Exception exception) when (PostgresErrors.IsTransient(exception))
        {
            throw new EngineUnavailableException(PostgresErrors.Describe(exception), exception);
        }
        catch (NpgsqlException exception)
        {
            throw new EngineFailedException(Refusal(exception), exception);
        }
    }

    /// <summary>Runs work in a new session, and retries it after each transient failure.</summary>
    /// <exception cref="EngineFailedException">The failure is permanent.</exception>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    public T WhenReachable<T>(Func<PostgresSession, T> work, ILogger logger, CancellationToken cancellationToken)
    {
        var retries = new RetryLog(Location, logger);
        while (true)
        {
            cancellationToken.ThrowIfCancellationRequested();
            try
            {
                using var session = Connect();
                return work(session);
            }
            catch (Exception exception) when (PostgresErrors.IsTransient(exception))
            {
                retries.Failed(PostgresErrors.Describe(exception));
                cancellationToken.WaitHandle.WaitOne(RetryInterval);
            }
            catch (NpgsqlException exception)
            {
                throw new EngineFailedException(Refusal(exception), exception);
            }
        }
    }

    public void Dispose() => _source.Dispose();

    /// <summary>The message for a permanent error.</summary>
    internal string Refusal(Exception exception) => $"{Location} rejected a request: {PostgresErrors.Describe(exception)}";

    private static NpgsqlDataSource Build(NpgsqlConnectionStringBuilder settings)
    {
        settings.CommandTimeout = CommandTimeoutSeconds;
        settings.ApplicationName ??= "granary";
        settings.KeepAlive = 5;
        settings.MaxAutoPrepare = 0;

        // DISCARD ALL would reset another client's backend behind a pooler.
        settings.NoResetOnClose = true;

        // After a timeout, request cancellation but do not wait for it: the server may be gone, and its successor may be ready.
        settings.CancellationTimeout = -1;

        // With several hosts, how soon a promoted standby is recognized.
        settings.HostRecheckSeconds = 1;
        if (!settings.ShouldSerialize("Timeout"))
        {
            settings.Timeout = CommandTimeoutSeconds;
        }

        if (!settings.ShouldSerialize("GSS Encryption Mode"))
        {
            // Npgsql tries it first by default, which can hang on a machine without Kerberos.
            settings.GssEncryptionMode = GssEncryptionMode.Disable;
        }

        var builder = new NpgsqlDataSourceBuilder(settings.ConnectionString);
        return settings.Host?.Contains(',', StringComparison.Ordinal) is true ? builder.BuildMultiHost().WithTargetSession(TargetSessionAttributes.Primary) : builder.Build();
    }
}
