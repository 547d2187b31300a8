using Granary.Mvcc;
using Npgsql;

namespace Granary.Replication.Postgres;

/// <summary>The exclusive right to write a base snapshot and to reclaim what it makes obsolete, and those two operations.</summary>
/// <remarks>
/// The right is a lease in a row, because a session's advisory lock does not work behind a transaction pooler. Safety does not depend on the
/// database's clock: each change updates that row in its own transaction, and does nothing once another writer has replaced the token.
/// </remarks>
internal sealed class SnapshotWriter : IDisposable
{
    // The database may be busy with much else.
    private const int TimeoutSeconds = 120;

    private readonly PostgresSession _session;
    private readonly PostgresDatabase _database;
    private readonly CancellationToken _cancellationToken;
    private readonly long _token = (long)RandomId.New();

    private SnapshotWriter(PostgresSession session, PostgresDatabase database, CancellationToken cancellationToken) =>
        (_session, _database, _cancellationToken) = (session, database, cancellationToken);

    private string Renew => $"UPDATE {_database.SnapshotWriter} SET renewed_at = clock_timestamp() WHERE token = $1";

    private string OldestRetained => $"(SELECT min(index) FROM (SELECT index FROM {_database.Snapshots} ORDER BY index DESC LIMIT 2) AS newest)";

    /// <summary>Takes the lease; returns null while another owner holds it. An owner that has restarted need not wait for its own lease to expire.</summary>
    public static SnapshotWriter? TryAcquire(PostgresSession session, PostgresDatabase database, ulong owner, CancellationToken cancellationToken)
    {
        var writer = new SnapshotWriter(session, database, cancellationToken);
        var acquire = session.Sql(
            $"""
            UPDATE {database.SnapshotWriter} SET owner = $1, token = $2, renewed_at = now()
            WHERE one IN (
                SELECT one FROM {database.SnapshotWriter} WHERE token = 0 OR owner = $1 OR abs(extract(epoch FROM now() - renewed_at)) > 30 FOR UPDATE SKIP LOCKED)
            """,
            (long)owner,
            writer._token);
        return acquire.Execute() == 1 ? writer : null;
    }

    /// <summary>Stores a snapshot, in place of any with the same index, and retires all but the newest two.</summary>
    /// <exception cref="InvalidOperationException">The snapshot is not of this log, the lease has expired, or no segment is free.</exception>
    public void Store(long index, ulong leaderId, IEnumerable<byte[]> chunks)
    {
        var (segment, count) = StoreChunks(index, chunks);
        var stored = Execute(
            $"""
            WITH held AS ({Renew} AND EXISTS (SELECT 1 FROM {_database.Log} WHERE index = $2 AND leader_id = $3) RETURNING 1),
                retired AS (DELETE FROM {_database.Snapshots} WHERE index < (SELECT max(index) FROM {_database.Snapshots}) AND EXISTS (SELECT 1 FROM held))
            INSERT INTO {_database.Snapshots} (index, leader_id, chunks, segment) SELECT $2, $3, $4, $5 FROM held
            ON CONFLICT (index) DO UPDATE SET chunks = excluded.chunks, segment = excluded.segment, made_at = excluded.made_at
            """,
            [_token, index, (long)leaderId, count, segment]);
        if (stored == 0)
        {
            throw new InvalidOperationException("the log no longer contains its last record, or another member has taken over");
        }
    }

    /// <summary>Stores the state before the first record; returns false if the log has already started.</summary>
    public bool StoreOrigin(ulong id, IEnumerable<byte[]> chunks)
    {
        var (segment, count) = StoreChunks(0, chunks);
        var store = $"""
            WITH held AS ({Renew} RETURNING 1),
                started AS (UPDATE {_database.Leadership} SET origin = $2 FROM held WHERE term = 0 AND origin = 0 RETURNING origin)
            INSERT INTO {_database.Snapshots} (index, leader_id, chunks, segment) SELECT 0, origin, $3, $4 FROM started
            """;
        return _session.Durably(TimeoutSeconds, () => Execute(store, [_token, (long)id, count, segment])) > 0;
    }

    /// <summary>
    /// Truncates the segments that hold only chunks of no snapshot, or only records before the older snapshot's last record. That record stays, because
    /// it identifies the log to a replica that was seeded from the snapshot.
    /// </summary>
    /// <returns>False if a reader, such as a dump, kept a segment locked.</returns>
    public bool Reclaim()
    {
        var log = _database.Log;
        var isLogReclaimed = Truncate(log, segment => $"(SELECT count(*) FROM {_database.Snapshots}) > 1 AND (SELECT max(index) FROM ONLY {log[segment]}) < {OldestRetained}");
        return ReclaimChunks() && isLogReclaimed;
    }

    /// <summary>Removes all snapshots but the newest, and the records before an index that the newest covers.</summary>
    /// <returns>False if a reader, such as a dump, kept a segment locked.</returns>
    public bool Erase(long beforeIndex)
    {
        var (log, snapshots) = (_database.Log, _database.Snapshots);
        DeleteIfHeld(snapshots, $"index < (SELECT max(index) FROM {snapshots})");
        if (!Truncate(log, segment => $"(SELECT max(index) FROM ONLY {log[segment]}) < {beforeIndex}"))
        {
            return false;
        }

        // The segment that also has later records cannot be truncated.
        DeleteIfHeld($"{log}", $"index < {beforeIndex}");
        return ReclaimChunks();
    }

    public void Dispose()
    {
        try
        {
            _session.Sql($"UPDATE {_database.SnapshotWriter} SET token = 0 WHERE token = $1", _token).Execute();
        }
        catch (NpgsqlException)
        {
            // The lease expires.
        }
    }

    private void DeleteIfHeld(string table, string condition)
    {
        using var transaction = _session.BeginTransaction();
        ThrowIfExpired(Execute(Renew, [_token]));
        Execute($"DELETE FROM {table} WHERE {condition}", []);
        transaction.Commit();
    }

    private bool ReclaimChunks() => Truncate(
        _database.SnapshotChunks, segment => $"{_database.SnapshotChunks.HasRows(segment)} AND NOT EXISTS (SELECT 1 FROM {_database.Snapshots} WHERE segment = {segment})");

    private (int Segment, long Count) StoreChunks(long index, IEnumerable<byte[]> chunks)
    {
        ReclaimChunks();
        var segment = _database.SnapshotChunks.FindEmpty(_session)
            ?? throw new InvalidOperationException("a long-running reader, such as pg_dump, prevents the removal of older snapshots");
        var insert = $"WITH held AS ({Renew} RETURNING 1) INSERT INTO {_database.SnapshotChunks[segment]} (snapshot, place, bytes) SELECT $2, $3, $4 FROM held";
        long count = 0;
        foreach (var chunk in chunks)
        {
            ThrowIfExpired(Execute(insert, [_token, index, count++, chunk]));
        }

        return (segment, count);
    }

    private bool Truncate(SegmentedTable table, Func<int, string> isObsolete) =>
        table.Where(_session, isObsolete).TrueForAll(segment => TryTruncate(table[segment], isObsolete(segment)));

    private bool TryTruncate(string segment, string isObsolete)
    {
        try
        {
            using var transaction = _session.BeginTransaction();
            ThrowIfExpired(Execute(Renew, [_token]));

            // Followers that poll the log queue behind this lock, so it is neither awaited nor held for long.
            _session.RunScript($"SET LOCAL lock_timeout = '100ms'; SET LOCAL idle_in_transaction_session_timeout = '1s'; LOCK TABLE ONLY {segment}");
            if (_session.Sql($"SELECT coalesce({isObsolete}, false)").Scalar<bool>())
            {
                Execute($"TRUNCATE ONLY {segment}", []);
            }

            transaction.Commit();
            return true;
        }
        catch (PostgresException exception) when (exception.SqlState == PostgresErrorCodes.LockNotAvailable)
        {
            return false;
        }
    }

    private int Execute(string sql, object[] values) => (_session.Sql(sql, values) with { TimeoutSeconds = TimeoutSeconds, Cancellation = _cancellationToken }).Execute();

    private static void ThrowIfExpired(int renewedRows)
    {
        if (renewedRows == 0)
        {
            throw new InvalidOperationException("another member has taken over the writing of snapshots");
        }
    }
}
