namespace Granary.Replication.Raft.Log;

/// <summary>
/// The Raft state that a sequence of journal frames describes. The running log and the replay at start apply frames in the same way, so they cannot disagree.
/// </summary>
/// <remarks>
/// A replay starts at the oldest record that has not been recycled, which can be anywhere. Until the last <see cref="JournalFrame.Base"/>, the entries
/// therefore need not start at the base.
/// </remarks>
internal sealed class LogContent
{
    private readonly List<(RaftEntry Entry, long Position)> _entries = [];
    private RaftIndex _firstIndex = 1;
    private bool _isMissingEntries;

    public JournalFrame.Vote Vote { get; private set; } = new(0, 0);

    public SnapshotMetadata Base { get; private set; } = SnapshotMetadata.None;

    public RaftIndex StoredCommitIndex { get; private set; }

    public long SizeBytes { get; private set; }

    public RaftIndex LastIndex => _firstIndex + _entries.Count - 1;

    /// <summary>Whether every entry after the base is present.</summary>
    public bool IsComplete => !_isMissingEntries && _firstIndex == Base.Index + 1;

    /// <summary>An entry after the base.</summary>
    public RaftEntry this[RaftIndex index] => _entries[(int)(index - _firstIndex)].Entry;

    /// <summary>The position in the journal of an entry after the base.</summary>
    public long PositionOf(RaftIndex index) => _entries[(int)(index - _firstIndex)].Position;

    /// <summary>The term of an entry; null if it is before the base or after the last entry.</summary>
    public TermNumber? TermAt(RaftIndex index)
    {
        if (index == Base.Index)
        {
            return Base.Term;
        }

        return index > Base.Index && index <= LastIndex ? this[index].Term : null;
    }

    public void Apply(long position, JournalFrame frame)
    {
        switch (frame)
        {
            case JournalFrame.Vote vote:
                Vote = vote;
                break;

            case JournalFrame.Commit commit:
                StoredCommitIndex = commit.Index;
                break;

            case JournalFrame.Entry(var index, var entry):
                Keep(_firstIndex, index - 1);
                _isMissingEntries |= _entries.Count > 0 && index != LastIndex + 1;
                _firstIndex = index - _entries.Count;
                _entries.Add((entry, position));
                SizeBytes += entry.SizeBytes;
                break;

            case JournalFrame.Base(var vote, var lastIndex, var newBase):
                Vote = vote;
                Base = newBase;
                Keep(newBase.Index + 1, lastIndex);
                _firstIndex = _entries.Count > 0 ? _firstIndex : lastIndex + 1;
                _isMissingEntries = LastIndex != lastIndex;
                break;
        }
    }

    private void Keep(RaftIndex first, RaftIndex last)
    {
        var end = (int)Math.Clamp(last - _firstIndex + 1, 0, _entries.Count);
        Remove(end, _entries.Count - end);
        var start = (int)Math.Clamp(first - _firstIndex, 0, _entries.Count);
        Remove(0, start);
        _firstIndex += start;
    }

    private void Remove(int start, int count)
    {
        for (var i = start; i < start + count; i++)
        {
            SizeBytes -= _entries[i].Entry.SizeBytes;
        }

        _entries.RemoveRange(start, count);
    }
}
