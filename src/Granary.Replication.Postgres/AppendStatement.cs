namespace Granary.Replication.Postgres;

/// <summary>Builds the statement by which a leader appends a group, and chooses the segment of the log that receives it.</summary>
/// <remarks>
/// Invariant: every attempt to append one group uses the same segment. Each segment has its own primary key, so only then does a retry conflict with
/// an earlier attempt that a backend is still running. The statement touches only the current segment and the one with the last record, so truncating
/// another segment does not delay it.
/// </remarks>
/// <param name="database">The database.</param>
/// <param name="segmentBytes">The size after which the leader switches to an empty segment. If none is empty, the current one keeps growing.</param>
internal sealed class AppendStatement(PostgresDatabase database, Func<long> segmentBytes)
{
    private string? _sql;
    private int _segment;
    private int _segmentOfLastRecord;
    private long _bytes;
    private long _limit;
    private bool _isChosen;

    /// <summary>Returns the SQL for the next group. Its parameters are the term, the last index, the records and the leader ID.</summary>
    public string For(PostgresSession session)
    {
        if (_sql is null)
        {
            FindLastRecord(session);
        }

        // The limit depends on the size of the store, which is too costly to read for each group.
        if (!_isChosen && _bytes >= _limit && _bytes >= (_limit = segmentBytes()))
        {
            // Without an empty segment, the next search is a quarter of a segment later.
            _segment = database.Log.FindEmpty(session) ?? _segment;
            _bytes = _segment == _segmentOfLastRecord ? _limit * 3 / 4 : 0;
            _sql = Build();
        }

        _isChosen = true;
        return _sql ??= Build();
    }

    /// <summary>Records that the group is durable.</summary>
    public void Appended(long bytes)
    {
        _bytes += bytes;
        _isChosen = false;
        if (_segmentOfLastRecord != _segment)
        {
            _segmentOfLastRecord = _segment;
            _sql = Build();
        }
    }

    private void FindLastRecord(PostgresSession session)
    {
        var log = database.Log;
        _segment = _segmentOfLastRecord = log.Where(
            session, segment => $"EXISTS (SELECT 1 FROM ONLY {log[segment]} WHERE index = {LeadershipRow.LastIndexOf(database)})").FirstOrDefault();
        _bytes = session.Sql("SELECT pg_total_relation_size($1::regclass)", log[_segment]).Scalar<long>();
    }

    private string Build() =>
        $"""
        WITH leader AS (
            SELECT leader_id FROM {database.Writer}
            WHERE term = $1 AND leader_id = $4 AND {database.HasMember(database.Writer)}
                AND ($2 = 0 OR EXISTS (SELECT 1 FROM ONLY {database.Log[_segmentOfLastRecord]} WHERE index = $2))
                AND NOT EXISTS (SELECT 1 FROM ONLY {database.Log[_segment]} WHERE index > $2)
            FOR SHARE)
        INSERT INTO {database.Log[_segment]} (index, leader_id, record)
        SELECT $2 + place, leader.leader_id, record FROM leader, unnest($3) WITH ORDINALITY AS staged (record, place)
        ON CONFLICT DO NOTHING
        """;
}
