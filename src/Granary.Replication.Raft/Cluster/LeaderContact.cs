using Granary.Replication.Roles;

namespace Granary.Replication.Raft.Cluster;

/// <summary>Which other member has last sent requests as the leader, and when. It is thread-safe.</summary>
internal sealed class LeaderContact
{
    private readonly Lock _gate = new();
    private volatile Sender _leader = new(0, 0, HasResigned: false);

    /// <summary>The latest other member that was heard as the leader.</summary>
    public Sender Leader => _leader;

    /// <summary>When that leader last sent a request.</summary>
    public LastSeen LastRequest { get; } = new();

    /// <summary>When this member's log last matched that leader's.</summary>
    public LastSeen LastMatch { get; } = new();

    /// <summary>Receives the term of each request from a leader.</summary>
    public Action<TermNumber>? OnRequest { get; set; }

    public void RecordRequest(ulong leader, TermNumber term, bool hasResigned)
    {
        lock (_gate)
        {
            if (term > _leader.Term || (term == _leader.Term && hasResigned))
            {
                _leader = new Sender(leader, term, hasResigned);
            }

            if (term == _leader.Term)
            {
                LastRequest.Mark();
            }
        }

        OnRequest?.Invoke(term);
    }

    public sealed record Sender(ulong MemberId, TermNumber Term, bool HasResigned);
}
