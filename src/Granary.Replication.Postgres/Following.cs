using Granary.Replication.Roles;
using Granary.Storage.Replicas;

namespace Granary.Replication.Postgres;

/// <summary>
/// Keeps the replica following the current leader: from the records that the leader sends, or from the table if none arrive. One thread polls
/// the table and starts and ends terms; records may arrive on any thread.
/// </summary>
/// <param name="database">The database that holds the log.</param>
/// <param name="replica">This process's replica.</param>
/// <param name="follower">Applies records to that replica.</param>
/// <param name="known">Is updated with the current leader.</param>
/// <param name="heartbeat">The leader's heartbeat interval.</param>
internal sealed class Following(PostgresDatabase database, Replica replica, Follower follower, KnownLeader known, TimeSpan heartbeat)
{
    private static readonly TimeSpan CleanupTimeSlice = TimeSpan.FromMilliseconds(10);

    // The number of leadership polls per check that this process is still a member.
    private const int PollsPerMemberCheck = 5;

    private readonly LastSeen _taken = new();

    // The values last seen in the leadership row.
    private long _leaderId;
    private long _beats;
    private int _polls;
    private volatile bool _isLearner;

    /// <summary>Whether this process was a learner at the last check.</summary>
    public bool IsLearner => _isLearner;

    /// <summary>
    /// Handles one poll while this process is not the leader. New records are read from the table, unless the leader is sending them.
    /// </summary>
    public void Poll(PostgresSession session, LeadershipRow row, Candidate candidate)
    {
        var isFirstPoll = _leaderId == 0;
        var isAnother = row.LeaderId != _leaderId;
        if (isAnother)
        {
            _taken.Forget();
            known.End();
            _leaderId = row.LeaderId;
            known.Begin(row.Term, (ulong)row.LeaderId, row.MemberId, row.Silo, isLocal: false);
        }

        if (row.IsReleased || row.Term == 0)
        {
            known.LastHeartbeat.Forget();
        }
        else if (!isFirstPoll && (isAnother || row.Beats != _beats))
        {
            // The first poll is no heartbeat: the row may be from a dead leader, including an earlier run of this member.
            known.RecordHeartbeat();
        }

        _beats = row.Beats;
        if (isAnother || ++_polls % PollsPerMemberCheck == 0)
        {
            _isLearner = PostgresMembers.Self(session, database, candidate).IsLearner;
        }

        // Records that the leader sends may be ahead of the row, and may arrive during this poll. Records of another leader cannot be ahead, so in
        // that case check that the log continues from the replica's last record.
        if (row.LastPublishable > follower.AppliedIndex && !IsTaking)
        {
            PostgresStart.Read(session, database, follower, after => Math.Max(row.LastPublishable, after));
        }
        else if (row.LastIndex <= follower.AppliedIndex && row.LeaderId != (long)replica.State.LeaderId)
        {
            PostgresStart.Read(session, database, follower, _ => row.LastIndex);
        }

        follower.CleanUp();
        known.NotifyChanged();
    }

    /// <summary>Applies records that the leader has sent.</summary>
    /// <param name="leader">The leader that sent them.</param>
    /// <param name="first">The index of the first record.</param>
    /// <param name="records">Consecutive records. An empty array is a heartbeat; null means that the sender cannot serve them as the
    /// leader.</param>
    /// <returns>Whether the records continue the replica's log.</returns>
    public bool Take(Leader leader, long first, byte[][]? records)
    {
        if (records is null || !ReferenceEquals(leader, known.Leader) || !follower.Take(leader.Id, first, records))
        {
            _taken.Forget();
            return false;
        }

        var now = BootClock.Instance.GetTimestamp();
        _taken.Mark();
        known.RecordHeartbeat();

        // Limit the cleanup time, so that records that arrive in the meantime are not delayed.
        while (follower.CleanUp() && BootClock.Instance.GetElapsedTime(now) < CleanupTimeSlice)
        {
        }

        return true;
    }

    /// <summary>Records that this process has become the leader.</summary>
    public void BeginOwnTerm(long leaderId)
    {
        _leaderId = leaderId;
        _taken.Forget();
    }

    private bool IsTaking => _taken.IsWithin(3 * heartbeat);
}
