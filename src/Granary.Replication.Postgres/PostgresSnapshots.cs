using Granary.Replication.Engines;

namespace Granary.Replication.Postgres;

/// <summary>Reads base snapshots. A new or far-lagging replica is seeded from the newest one, so older records can be removed.</summary>
internal static class PostgresSnapshots
{
    // The database may be busy with much else.
    private const int TimeoutSeconds = 120;

    /// <summary>Returns the newest complete snapshot, or null.</summary>
    public static Snapshot? Newest(PostgresSession session, PostgresDatabase database) =>
        session.Sql($"SELECT index, chunks, segment FROM {database.Snapshots} ORDER BY index DESC LIMIT 1")
            .Rows(static row => new Snapshot(row.GetInt64(0), row.GetInt64(1), row.GetInt32(2))).SingleOrDefault();

    /// <summary>Returns the size of the records after the newest snapshot.</summary>
    public static long BytesSinceNewest(PostgresSession session, PostgresDatabase database, CancellationToken cancellationToken)
    {
        var sum = session.Sql($"SELECT coalesce(sum(length(record)), 0)::bigint FROM {database.Log} WHERE index > coalesce((SELECT max(index) FROM {database.Snapshots}), 0)");
        return (sum with { TimeoutSeconds = TimeoutSeconds, Cancellation = cancellationToken }).Scalar<long>();
    }

    /// <summary>Returns the last chunk of a snapshot, which has its state; null if that is missing.</summary>
    public static byte[]? LastChunk(PostgresSession session, PostgresDatabase database, Snapshot snapshot) =>
        session.Sql(
            $"SELECT bytes FROM ONLY {database.SnapshotChunks[snapshot.Segment]} WHERE snapshot = $1 AND place = $2",
            snapshot.Index,
            snapshot.Chunks - 1).Rows(static row => row.GetFieldValue<byte[]>(0)).SingleOrDefault();

    /// <summary>Returns the chunks of a snapshot in order.</summary>
    /// <exception cref="EngineFailedException">Chunks are missing.</exception>
    public static IEnumerable<byte[]> Chunks(PostgresSession session, PostgresDatabase database, Snapshot snapshot)
    {
        var select = session.Sql($"SELECT bytes FROM ONLY {database.SnapshotChunks[snapshot.Segment]} WHERE snapshot = $1 ORDER BY place", snapshot.Index);
        long found = 0;
        foreach (var chunk in (select with { TimeoutSeconds = TimeoutSeconds }).Stream(static row => row.GetFieldValue<byte[]>(0)))
        {
            found++;
            yield return chunk;
        }

        if (found != snapshot.Chunks)
        {
            throw new EngineFailedException(
                $"the base snapshot at record {snapshot.Index} in {database.Location} has {found} of {snapshot.Chunks} chunks: " +
                "it was replaced while being read, or modified outside Granary");
        }
    }

    /// <param name="Index">The last record that the snapshot contains.</param>
    /// <param name="Chunks">The number of its chunks.</param>
    /// <param name="Segment">The segment that holds them.</param>
    public sealed record Snapshot(long Index, long Chunks, int Segment);
}
