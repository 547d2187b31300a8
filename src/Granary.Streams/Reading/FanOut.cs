using Granary.Mvcc.Keys;
using Granary.Storage.Replicas.Feed;
using Granary.Storage.Replicas.Versions;

namespace Granary.Streams.Reading;

/// <summary>
/// Delivers commits to the cursors of their keys, live or from history. A subclass decides how a cursor buffers its events: as the items of
/// a stream, or as watch responses. The caller of every method holds <see cref="Gate"/>.
/// </summary>
/// <remarks>
/// Each cursor receives its events in order, without gaps or duplicates:
/// <list type="number">
/// <item>Nothing before a cursor's position is delivered. The position advances only past events that its buffer has accepted, that it
/// does not select, or whose compaction was reported to it.</item>
/// <item>Live delivery never waits for a reader and never reads the store. If a buffer is full, a commit does not list its events, or
/// commits are missing, the affected cursors leave the live group at that revision.</item>
/// <item>A lagging cursor is either queued or in one <see cref="CatchUpPass"/>. A pass runs without the lock and changes no cursor, so one
/// that fails, or whose events are rejected, is simply read again.</item>
/// <item>A cursor joins the live group only at a revision boundary after <see cref="Position"/>. It has then seen everything that the
/// group has. If a pass took it further, live delivery skips the revisions that it already has.</item>
/// </list>
/// </remarks>
internal abstract class FanOut(long position, PassLimits limits)
{
    private readonly LiveGroup _live = new();

    // The cursors that wait for a pass, longest first. A closed one stays until the next pass is planned.
    private readonly List<Cursor> _queued = [];
    private bool _isInPass;
    private bool _startsAtEarliest;

    /// <summary>Guards this object and its cursors.</summary>
    public Lock Gate { get; } = new();

    /// <summary>The last revision that was dispatched to the live group, or skipped.</summary>
    public long Position { get; protected set; } = position;

    public bool NeedsPass => _queued.Count > 0;

    /// <summary>Returns the first revision that may have an event which a cursor's buffer has not accepted.</summary>
    public long FirstUndelivered(Cursor cursor) => cursor.State == CursorState.Live ? Math.Max(Position + 1, cursor.Next) : cursor.Next;

    /// <summary>Starts or resumes a cursor: in the live group if it has caught up, and otherwise in the queue for a pass.</summary>
    public void Schedule(Cursor cursor)
    {
        var hasCaughtUp = cursor.Next > Position && cursor.Position.Sub == 0;
        Move(cursor, hasCaughtUp ? CursorState.Live : CursorState.Lagging);
    }

    /// <summary>Advances past the next commits, if no cursor needs any of them.</summary>
    public bool TryAdvancePast(IReadOnlyList<AppliedCommit> commits)
    {
        // Under constant writes, a lagging cursor could rarely reach a position that advances at the moment of each commit.
        if (_isInPass || NeedsPass || commits[0].Revision != Position + 1)
        {
            return false;
        }

        for (var i = 0; i < commits.Count; i++)
        {
            if (_live.MayMatch(commits[i]))
            {
                return false;
            }
        }

        Position = commits[^1].Revision;
        return true;
    }

    /// <summary>Delivers a commit to the live cursors. A duplicate is ignored, and missing revisions are read from history.</summary>
    public void Dispatch(Commit commit)
    {
        if (commit.Revision <= Position)
        {
            return;
        }

        if (commit.Revision > Position + 1)
        {
            SendToHistory(FeedCommits.AllKeys, commit.Revision - 1);
        }

        if (commit.Unlisted is { } ranges)
        {
            SendToHistory(ranges, commit.Revision);
        }

        foreach (var match in _live.Match(commit))
        {
            DeliverToRange(match);
        }

        Position = commit.Revision;
    }

    /// <summary>Plans a pass, or returns null if no lagging cursor has capacity. The previous pass must have ended.</summary>
    public CatchUpPass? NextPass()
    {
        // Passes alternate between the cursor that has waited longest, so that none starves, and the earliest one, so that it reaches the
        // others and shares their passes.
        if (_startsAtEarliest && NeedsPass)
        {
            var earliest = _queued.MinBy(static cursor => (cursor.Next, cursor.Position.Sub))!;
            _queued.Remove(earliest);
            _queued.Insert(0, earliest);
        }

        var pass = new CatchUpPass(limits);
        _queued.RemoveAll(cursor => !pass.IsFull && TryDequeue(cursor, pass));
        _isInPass = !pass.IsEmpty;
        _startsAtEarliest = _isInPass && !_startsAtEarliest;
        return _isInPass ? pass : null;
    }

    /// <summary>Delivers what a pass has read, and moves the cursors that have caught up to the live group.</summary>
    public void Complete(CatchUpPass pass)
    {
        _isInPass = false;
        foreach (var (cursor, part) in pass.Members)
        {
            if (cursor.State == CursorState.Closed)
            {
                continue;
            }

            if (part.IsCompacted)
            {
                ReportCompacted(cursor, pass.CompactedRevision);
            }
            else
            {
                DeliverHistory(cursor, part);
            }

            if (cursor.State == CursorState.Lagging)
            {
                cursor.Position = part.End;
                Schedule(cursor);
            }
        }
    }

    /// <summary>Requeues the cursors of a pass that has failed, even if it was completed in part.</summary>
    public void Abandon(CatchUpPass pass)
    {
        _isInPass = false;
        var queued = _queued.ToHashSet();
        foreach (var (cursor, _) in pass.Members)
        {
            if (cursor.State == CursorState.Lagging && !queued.Contains(cursor))
            {
                _queued.Add(cursor);
            }
        }
    }

    /// <summary>Whether it is worth reading history for a cursor. If not, it is paused, and the subclass schedules it later.</summary>
    protected abstract bool HasCapacity(Cursor cursor);

    /// <summary>Buffers a commit's events, or rejects them by moving the cursor out of the live group.</summary>
    protected abstract void DeliverLive(Cursor cursor, MatchedCommit match);

    /// <summary>Buffers the events of a pass, or rejects them by pausing the cursor.</summary>
    protected abstract void DeliverHistory(Cursor cursor, PassPart part);

    /// <summary>Reports that a cursor's history is compacted. Unless this closes it, it continues at the compacted revision.</summary>
    protected abstract void ReportCompacted(Cursor cursor, long compactedRevision);

    /// <summary>Called for a cursor that has left the live group because its events are only in history.</summary>
    protected virtual void OnSentToHistory(Cursor cursor)
    {
    }

    /// <summary>Changes a cursor's state, and with it its membership of the live group and the queue.</summary>
    protected virtual void Move(Cursor cursor, CursorState state)
    {
        if (cursor.State == CursorState.Live)
        {
            cursor.Position = new EventPosition(FirstUndelivered(cursor));
            _live.Leave(cursor);
        }

        cursor.State = state;
        if (state == CursorState.Live)
        {
            _live.Join(cursor);
        }
        else if (state == CursorState.Lagging)
        {
            _queued.Add(cursor);
        }
    }

    private void DeliverToRange(MatchedCommit match)
    {
        // Iterates backwards, because a cursor that leaves is replaced by the last one.
        for (var slot = match.Cursors.Count - 1; slot >= 0; slot--)
        {
            var cursor = match.Cursors[slot];
            if (cursor.Next > match.Revision)
            {
                continue;
            }

            DeliverLive(cursor, match);
            if (cursor.State == CursorState.Live)
            {
                cursor.Position = new EventPosition(match.Revision + 1);
            }
        }
    }

    private void SendToHistory(IReadOnlyList<KeyRange> ranges, long lastMissed)
    {
        foreach (var cursor in _live.Overlapping(ranges))
        {
            if (cursor.Next <= lastMissed)
            {
                Move(cursor, CursorState.Lagging);
                OnSentToHistory(cursor);
            }
        }
    }

    /// <summary>Discards or pauses a queued cursor, or adds it to the pass. Returns false if it must wait for a later pass.</summary>
    private bool TryDequeue(Cursor cursor, CatchUpPass pass)
    {
        if (cursor.State == CursorState.Closed)
        {
            return true;
        }

        if (!HasCapacity(cursor))
        {
            Move(cursor, CursorState.Paused);
            return true;
        }

        return pass.TryAdd(cursor);
    }
}
