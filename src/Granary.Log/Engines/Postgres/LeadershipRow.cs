using Granary.Mvcc;

namespace Granary.Log.Engines.Postgres;

/// <summary>What the row of leadership says at one moment.</summary>
/// <param name="Term">Grows with each leader.</param>
/// <param name="LeaderId">Of each leader another, by chance: terms may begin anew when a database has lost some.</param>
/// <param name="Holder">Who leads, or led last.</param>
/// <param name="MemberId">Its id in the cluster.</param>
/// <param name="Silo">The address of its silo.</param>
/// <param name="Beats">Grows with each sign of life.</param>
/// <param name="LeaseTime">How long its holder may be silent.</param>
/// <param name="IsReleased">Whether its holder has given it up.</param>
/// <param name="Successor">The member that is to take over from a holder who has given it up; 0 for any.</param>
/// <param name="LastIndex">The last record of the log.</param>
/// <param name="ShownIndex">The last record that its holder is known to show.</param>
public sealed record LeadershipRow(
    long Term, long LeaderId, string Holder, ulong MemberId, string Silo, long Beats, TimeSpan LeaseTime, bool IsReleased, ulong Successor, long LastIndex, long ShownIndex)
{
    private const string Columns = "term, leader_id, holder, member_id, silo, beats, lease_milliseconds, is_released, successor, shown_index";

    /// <summary>
    /// The last record that may be shown by those who follow, also when nobody leads. What is behind it may not be durable everywhere: it is gone if the database
    /// fails over to another machine.
    /// </summary>
    public long LastToShow => Math.Min(ShownIndex, LastIndex);

    internal static LeadershipRow Read(PostgresSession session, PostgresDatabase database) =>
        session.Sql($"SELECT {Columns}, {LastIndexOf(database)} FROM {database.Leadership}").Rows(static row => new LeadershipRow(
            row.GetInt64(0),
            row.GetInt64(1),
            row.GetString(2),
            (ulong)row.GetInt64(3),
            row.GetString(4),
            row.GetInt64(5),
            TimeSpan.FromMilliseconds(row.GetInt64(6)),
            row.GetBoolean(7),
            (ulong)row.GetInt64(8),
            ShownIndex: row.GetInt64(9),
            LastIndex: row.GetInt64(10))).SingleOrDefault() ?? throw new PostgresUnusableException("the leadership table is empty: it was modified outside Granary");

    /// <summary>The last record of the log, in SQL.</summary>
    internal static string LastIndexOf(PostgresDatabase database) => $"(SELECT coalesce(max(index), 0) FROM {database.Log})";

    /// <summary>Begins the next term, if the row is still as it was seen; null if it is not.</summary>
    internal LeadershipRow? TakeOver(PostgresSession session, PostgresDatabase database, TimeSpan leaseTime, Candidate candidate)
    {
        var leaderId = (long)RandomId.New();
        var takeOver = session.Sql(
            $"""
            WITH leader AS (
                UPDATE {database.Leadership} SET term = term + 1, leader_id = $6, holder = $3, member_id = $5, silo = $8, successor = 0, beats = beats + 1,
                    lease_milliseconds = $4, is_released = false
                WHERE term = $1 AND beats = $2 AND leader_id = $7 AND EXISTS (SELECT 1 FROM {database.Members} WHERE id = $5 AND silo = $8 AND NOT is_learner)
                RETURNING term, leader_id, member_id, silo)
            UPDATE {database.Writer} SET term = leader.term, leader_id = leader.leader_id, member_id = leader.member_id, silo = leader.silo FROM leader
            """,
            [Term, Beats, candidate.Holder, (long)leaseTime.TotalMilliseconds, (long)candidate.MemberId, leaderId, LeaderId, candidate.Silo]);

        // What the leader before was appending is there now, or will never be: only a statement that begins now sees it for certain.
        return takeOver.ExecuteDurably() == 1 && Read(session, database) is var row && row.LeaderId == leaderId ? row : null;
    }
}
