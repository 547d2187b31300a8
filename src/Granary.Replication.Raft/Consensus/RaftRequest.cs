using Granary.Replication.Raft.Log;

namespace Granary.Replication.Raft.Consensus;

/// <summary>A request from one member to another.</summary>
/// <param name="From">The sender's member ID.</param>
/// <param name="Term">The sender's term.</param>
public abstract record RaftRequest(ulong From, TermNumber Term)
{
    /// <summary>Checks whether a member responds at all.</summary>
    public sealed record Ping(ulong From) : RaftRequest(From, 0);

    /// <summary>Asks whether the member would vote for the sender in the next term. It names the last entry that the sender knew to be committed in its term.</summary>
    public sealed record PreVote(
        ulong From, TermNumber Term, RaftIndex LastIndex, TermNumber LastTerm, (RaftIndex Index, TermNumber Term) Committed)
        : RaftRequest(From, Term);

    public sealed record Vote(ulong From, TermNumber Term, RaftIndex LastIndex, TermNumber LastTerm) : RaftRequest(From, Term);

    /// <summary>The entries after <paramref name="PreviousIndex"/>. Without entries it is a heartbeat.</summary>
    public sealed record Append(
        ulong From, TermNumber Term, RaftIndex PreviousIndex, TermNumber PreviousTerm, IReadOnlyList<RaftEntry> Entries,
        RaftIndex CommitIndex)
        : RaftRequest(From, Term)
    {
        /// <summary>Whether the transport should deliver it after the previous such request, whose response may be outstanding.</summary>
        internal bool IsPipelined { get; init; }

        internal long PayloadBytes => Entries.Sum(static entry => (long)entry.Payload.Length);
    }

    /// <summary>Notifies a voter that the leader of the term has stepped down and ended its lease. The successor campaigns immediately.</summary>
    public sealed record Resigned(ulong From, TermNumber Term, ulong Successor) : RaftRequest(From, Term);

    /// <summary>Notifies a member that the leader's log starts after <paramref name="Base"/>. The member fetches the state itself.</summary>
    public sealed record Snapshot(ulong From, TermNumber Term, SnapshotMetadata Base) : RaftRequest(From, Term);
}
