using System.Globalization;
using System.Text.Json;
using System.Text.Json.Serialization;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Replication.Postgres;

/// <summary>
/// Orleans' membership table, in the database of the log. Orleans' own PostgreSQL provider requires scripts to be run manually before the first start; this
/// table is created with the others. As the contract requires, a row changes only together with the table version.
/// </summary>
internal sealed partial class PostgresMembershipTable : IMembershipTable
{
    private static readonly TimeSpan RetryTimeWhileStopping = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan TimeoutWhileStopping = TimeSpan.FromSeconds(2);

    private readonly PostgresDatabase _database;
    private readonly PostgresOptions _engine;
    private readonly ILocalSiloDetails _silo;
    private readonly ClusterMembershipOptions _options;
    private readonly CancellationToken _stopping;

    // The call that has failed or timed out during the stop, or a later read that tests the database.
    private volatile Task _probe = Task.CompletedTask;

    public PostgresMembershipTable(
        PostgresDatabase database, PostgresOptions engine, ILocalSiloDetails silo, IOptions<ClusterMembershipOptions> options,
        IHostApplicationLifetime lifetime)
    {
        (_database, _silo, _options, _stopping) = (database, silo, options.Value, lifetime.ApplicationStopping);
        _engine = engine;

        // Orleans retries each status update of a stopping silo for as long as it would retry a join, and ignores the host's shutdown timeout.
        _stopping.Register(() => _options.MaxJoinAttemptTime = RetryTimeWhileStopping);
    }

    public Task InitializeMembershipTable(bool tryInitTableVersion) => InitializeMembershipTableAsync(tryInitTableVersion, CancellationToken.None);

    public async Task InitializeMembershipTableAsync(bool tryInitTableVersion, CancellationToken cancellationToken)
    {
        // Orleans retries every other call of a joining silo, but not this one.
        var start = _engine.Clock.GetTimestamp();
        while (true)
        {
            try
            {
                var heartbeatTimeout = _options.IAmAliveTablePublishTimeout * _options.NumMissedTableIAmAliveLimit;
                await DeadSilos.Retire(this, _silo, _engine, heartbeatTimeout, cancellationToken);
                return;
            }
            catch (Exception exception)
                when (PostgresErrors.IsTransient(exception) && _engine.Clock.GetElapsedTime(start) < _options.MaxJoinAttemptTime)
            {
                await Task.Delay(_options.IAmAliveTablePublishTimeout, _engine.Clock, cancellationToken);
            }
        }
    }

    public Task DeleteMembershipTableEntries(string clusterId) => Run(session => session.Sql($"DELETE FROM {_database.Silos}").Execute());

    public Task CleanupDefunctSiloEntries(DateTimeOffset beforeDate) => Run(session => Read(session, null).Members
        .Where(static row => row.Item1.Status == SiloStatus.Dead)
        .Sum(row => session.Sql(
            $"DELETE FROM {_database.Silos} WHERE address = $1 AND alive_at < now() - $2", row.Item1.SiloAddress.ToParsableString(), DateTimeOffset.UtcNow - beforeDate).Execute()));

    public Task<MembershipTableData> ReadRow(SiloAddress key) => Run(session => Read(session, key));

    public Task<MembershipTableData> ReadAll() => Run(session => Read(session, null));

    public Task<bool> InsertRow(MembershipEntry entry, TableVersion tableVersion) => Write(
        tableVersion,
        $"INSERT INTO {_database.Silos} (address, version, entry, alive_at) VALUES ($1, $2, $3, now()) ON CONFLICT DO NOTHING",
        [entry.SiloAddress.ToParsableString(), (long)tableVersion.Version, Encode(entry)]);

    public Task<bool> UpdateRow(MembershipEntry entry, string etag, TableVersion tableVersion) => Write(
        tableVersion,
        $"UPDATE {_database.Silos} SET version = $2, entry = $3, alive_at = CASE WHEN $5 THEN now() ELSE alive_at END WHERE address = $1 AND version = $4",
        [
            entry.SiloAddress.ToParsableString(), (long)tableVersion.Version, Encode(entry), long.Parse(etag, CultureInfo.InvariantCulture),
            entry.SiloAddress.Equals(_silo.SiloAddress),
        ]);

    public async Task UpdateIAmAlive(MembershipEntry entry)
    {
        try
        {
            await Run(session => session.Sql($"UPDATE {_database.Silos} SET alive_at = now() WHERE address = $1", entry.SiloAddress.ToParsableString()).Execute());
        }
        catch (Exception exception) when (PostgresErrors.IsTransient(exception))
        {
            // The next heartbeat retries, and the log's own connections report the outage.
        }
    }

    /// <summary>Declares a silo dead, within the caller's transaction.</summary>
    public static void Retire(PostgresSession session, PostgresDatabase database, string address) => session.Sql(
        $"""
        WITH next AS (UPDATE {database.SiloTable} SET version = version + 1 RETURNING version)
        UPDATE {database.Silos}
        SET version = next.version, entry = (entry::jsonb || jsonb_build_object('{nameof(Row.Status)}', {(int)SiloStatus.Dead}))::text
        FROM next WHERE address = $1
        """,
        address).Execute();

    private Task<bool> Write(TableVersion version, string sql, object[] values) => Run(session =>
    {
        using var transaction = session.BeginTransaction();
        var advance = session.Sql($"UPDATE {_database.SiloTable} SET version = $1 WHERE version = $2", (long)version.Version, long.Parse(version.VersionEtag, CultureInfo.InvariantCulture));
        if (advance.Execute() == 0 || session.Sql(sql, values).Execute() == 0)
        {
            return false;
        }

        transaction.Commit();
        return true;
    });

    /// <summary>Runs work. A stopping server waits briefly for the database, and after a failure only once it responds again.</summary>
    private async Task<T> Run<T>(Func<PostgresSession, T> work)
    {
        if (!_stopping.IsCancellationRequested)
        {
            return await _database.Run(work);
        }

        if (!_probe.IsCompletedSuccessfully)
        {
            if (_probe.IsCompleted)
            {
                _probe.Ignore();
                _probe = _database.Run(session => Read(session, _silo.SiloAddress));
            }

            throw new TimeoutException("The database is unavailable.");
        }

        var call = _database.Run(work);
        try
        {
            return await call.WaitAsync(TimeoutWhileStopping);
        }
        catch
        {
            _probe = call;
            throw;
        }
    }

    // One statement, so that the rows and the version are consistent.
    private MembershipTableData Read(PostgresSession session, SiloAddress? silo)
    {
        var select = session.Sql(
            $"""
            SELECT silo_table.version, silo.version, silo.entry, now() - silo.alive_at
            FROM {_database.SiloTable} AS silo_table LEFT JOIN {_database.Silos} AS silo ON $1 = '' OR silo.address = $1
            """,
            silo?.ToParsableString() ?? "");
        var rows = new List<Tuple<MembershipEntry, string>>();
        var version = new TableVersion(0, "0");
        foreach (var row in select.Stream(static row => row))
        {
            var number = row.GetInt64(0);
            version = new TableVersion((int)number, number.ToString(CultureInfo.InvariantCulture));
            if (!row.IsDBNull(1))
            {
                var (etag, entry) = (row.GetInt64(1).ToString(CultureInfo.InvariantCulture), Decode(row.GetString(2)));

                // Only the age of the heartbeat is used, so the clocks of the members need not agree. A time in the future is from
                // before a clock was set back, and must not make a dead silo seem alive. Orleans counts the start as a heartbeat.
                entry.IAmAliveTime = DateTime.UtcNow - row.GetFieldValue<TimeSpan>(3).Duration();
                entry.StartTime = entry.StartTime < entry.IAmAliveTime ? entry.StartTime : entry.IAmAliveTime;
                rows.Add(Tuple.Create(entry, etag));
            }
        }

        return new MembershipTableData(rows, version);
    }

    private static string Encode(MembershipEntry entry) => JsonSerializer.Serialize(new Row(
        entry.SiloAddress.ToParsableString(),
        entry.Status,
        entry.HostName,
        entry.SiloName,
        entry.RoleName,
        entry.ProxyPort,
        entry.StartTime,
        entry.SuspectTimes?.Select(static suspect => new Suspicion(suspect.Item1.ToParsableString(), suspect.Item2)).ToList() ?? [],
        HostsOnlyStore: true,
        entry.UpdateZone), RowJson.Default.Row);

    private static MembershipEntry Decode(string text)
    {
        var row = JsonSerializer.Deserialize(text, RowJson.Default.Row)!;
        return new MembershipEntry
        {
            SiloAddress = SiloAddress.FromParsableString(row.Address),
            Status = row.Status,
            HostName = row.HostName ?? "",
            SiloName = row.SiloName ?? "",
            RoleName = row.RoleName,
            ProxyPort = row.ProxyPort,
            UpdateZone = row.UpdateZone,
            StartTime = row.StartTime,
            SuspectTimes = [.. row.Suspicions.Select(static suspicion => Tuple.Create(SiloAddress.FromParsableString(suspicion.By), suspicion.At))],
        };
    }

    // Members of 0.2.0-alpha.0.1373 and earlier start a stream's pulling agent unless every row has HostsOnlyStore.
    private sealed record Row(
        string Address, SiloStatus Status, string? HostName, string? SiloName, string? RoleName, int ProxyPort, DateTime StartTime,
        List<Suspicion> Suspicions, bool HostsOnlyStore, int UpdateZone);

    private sealed record Suspicion(string By, DateTime At);

    [JsonSerializable(typeof(Row))]
    private sealed partial class RowJson : JsonSerializerContext;
}
