namespace Granary.Replication.Postgres;

/// <summary>A table whose rows are spread over a fixed set of segments, so that TRUNCATE can reclaim their disk space without a vacuum.</summary>
/// <remarks>
/// Segment 0 is the table itself and the others inherit from it, so a query of the table sees all rows. Segments are reused instead of dropped:
/// dropping a partition locks the parent, which would make appends wait for a running dump, and it breaks the subscribers of a publication.
/// </remarks>
/// <param name="schema">The quoted name of the schema.</param>
/// <param name="name">The name of the parent table.</param>
/// <param name="count">The number of segments, including the parent.</param>
internal sealed class SegmentedTable(string schema, string name, int count)
{
    public IEnumerable<int> Segments => Enumerable.Range(0, count);

    /// <summary>The table of one segment. Reading or truncating it needs ONLY.</summary>
    public string this[int segment] => segment == 0 ? ToString() : $"{this}_{segment}";

    /// <summary>Returns the segments for which a condition holds, given the segment's number.</summary>
    public List<int> Where(PostgresSession session, Func<int, string> condition) =>
        session.Sql(string.Join(" UNION ALL ", Segments.Select(segment => $"SELECT {segment} WHERE {condition(segment)}"))).Rows(static row => row.GetInt32(0));

    /// <summary>The SQL condition that a segment has rows.</summary>
    public string HasRows(int segment) => $"EXISTS (SELECT 1 FROM ONLY {this[segment]})";

    /// <summary>Returns a segment without rows, or null.</summary>
    public int? FindEmpty(PostgresSession session) => Where(session, segment => $"NOT {HasRows(segment)}") is [var first, ..] ? first : null;

    /// <summary>The qualified name of the parent table.</summary>
    public override string ToString() => $"{schema}.{name}";
}
