using Granary.Replication;
using Granary.Replication.Raft.Log;

namespace Granary.Raft.Tests.Simulation;

/// <summary>The Raft state that a member has flushed. It shares no logic with the log, so that a bug there cannot hide itself.</summary>
internal sealed class DiskModel
{
    private readonly Dictionary<RaftIndex, RaftEntry> _entries = [];

    public JournalFrame.Vote Vote { get; private set; } = new(0, 0);

    public SnapshotMetadata Base { get; private set; } = SnapshotMetadata.None;

    public TermNumber? TermAt(RaftIndex index) => index == Base.Index ? Base.Term : _entries.GetValueOrDefault(index)?.Term;

    /// <summary>Whether the disk has an entry, or a base that replaces it.</summary>
    public bool Holds(RaftIndex index, TermNumber term) => index <= Base.Index || TermAt(index) == term;

    /// <summary>Whether a log has exactly this state.</summary>
    public bool Matches(RaftLog log) =>
        (log.Term, log.VotedFor, log.Base.Index, log.Base.Term) == (Vote.Term, Vote.Candidate, Base.Index, Base.Term)
        && log.LastIndex == Base.Index + _entries.Count
        && _entries.All(one => log.Read(one.Key, one.Key, 0).Entries is [var entry]
            && entry.Term == one.Value.Term && entry.Payload.Span.SequenceEqual(one.Value.Payload.Span));

    public void Apply(JournalFrame frame)
    {
        switch (frame)
        {
            case JournalFrame.Vote vote:
                Vote = vote;
                break;
            case JournalFrame.Entry entry:
                Remove(index => index >= entry.Index);
                _entries.Add(entry.Index, entry.Value);
                break;
            case JournalFrame.Base next:
                (Vote, Base) = (next.CurrentVote, next.Value);
                Remove(index => index <= Base.Index || index > next.LastIndex);
                break;
        }
    }

    private void Remove(Func<RaftIndex, bool> isGone) => _entries.Keys.Where(isGone).ToList().ForEach(index => _entries.Remove(index));
}
