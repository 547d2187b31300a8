using Granary.Log;
using Granary.Replication.Engines;

namespace Granary.Replication.Postgres;

/// <summary>Reads the records of the log, in order.</summary>
public static class PostgresLogReader
{
    // Applies to each read. The total time is unbounded, because it depends on the number of records.
    private const int TimeoutSeconds = 30;

    /// <summary>Replays the records after one index, up to and including another.</summary>
    /// <param name="session">The session.</param>
    /// <param name="database">The database that holds the log.</param>
    /// <param name="after">The last record that the caller already has; 0 for none.</param>
    /// <param name="leaderId">The leader that wrote it.</param>
    /// <param name="through">The last one to be read.</param>
    /// <param name="replay">Receives the records.</param>
    /// <exception cref="ReplicaTooOldException">The next record is no longer retained.</exception>
    /// <exception cref="EngineFailedException">Records are missing, or the caller's last record differs from the log's.</exception>
    public static void Replay(PostgresSession session, PostgresDatabase database, long after, ulong leaderId, long through, ReplayRecord replay)
    {
        if (through < after)
        {
            throw new EngineFailedException(
                $"the log in {database.Location} ends with record {through}, but this data directory is at record {after}: " +
                "the database has lost records, " +
                "or is a different database. To use the data in the database, start with an empty data directory");
        }

        if (after == 0)
        {
            LogOrigin.Check(session, database, leaderId);
        }

        // Of the known record, only the leader ID is needed.
        var select = session.Sql($"SELECT index, leader_id, CASE WHEN index > $1 THEN record END FROM {database.Log} WHERE index >= $1 AND index <= $2 ORDER BY index", after, through);
        var next = after + 1;
        var isKnown = after == 0;
        foreach (var reader in (select with { TimeoutSeconds = TimeoutSeconds }).Stream(static row => row))
        {
            var index = reader.GetInt64(0);
            if (index == after)
            {
                isKnown = reader.GetInt64(1) == (long)leaderId ? true : throw new EngineFailedException(
                    $"record {after} of the log in {database.Location} differs from the one in this data directory: " +
                    "the database has lost records and diverged, or is a different " +
                    "database. To use the data in the database, start with an empty data directory");
                continue;
            }

            if (index != next || !isKnown)
            {
                break;
            }

            replay(index, reader.GetFieldValue<byte[]>(2));
            next++;
        }

        if (next == through + 1 && isKnown)
        {
            return;
        }

        throw PostgresSnapshots.Newest(session, database) is { } snapshot && snapshot.Index >= next - 1
            ? new ReplicaTooOldException(next - 1, snapshot.Index)
            : new EngineFailedException(
                $"the log in {database.Location} has no record {(isKnown ? next : after)}: the table was modified outside Granary");
    }
}
