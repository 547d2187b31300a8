using Granary.Log;
using Granary.Mvcc.Errors;
using Granary.Replication.Commits;

namespace Granary.Replication.Raft.Log;

/// <summary>A member's Raft state: its term, its vote and its log. The entries after the base are in memory, and every change is in a journal on disk.</summary>
/// <remarks>
/// <para>Invariants:</para>
/// <list type="number">
/// <item>A method that returns a task completes only when its change is durable. A member sends no vote and no acknowledgement before that.</item>
/// <item>The commit index never exceeds the durable entries, and a committed entry is never replaced.</item>
/// <item>The log is cut only at an entry whose term conflicts with the leader's, so a delayed or duplicated request removes nothing.</item>
/// <item>
/// At most one voter change is uncommitted, and it adds or removes one voter. So every voter change but the last is committed, even if a crash has lost the
/// record of its commit. A member's voters therefore lag its log by at most one change, and such quorums overlap.
/// </item>
/// </list>
/// </remarks>
public sealed class RaftLog : IDisposable
{
    private readonly Lock _gate = new();
    private readonly LogContent _content = new();
    private readonly CommitWaiters _waiters = new();
    private readonly Signal _committed = new();
    private readonly Signal _votersChanged = new();
    private readonly Journal _journal;
    private readonly Safeguards _safeguards;
    private long _lastPosition;
    private long _commitIndex;
    private volatile VoterSet _voters;

    /// <summary>Replays the journal. A new log has no voters; see <see cref="Bootstrap"/>.</summary>
    /// <param name="openJournal">Opens the record log, and replays all records that it still has.</param>
    /// <exception cref="InvalidDataException">The journal is not a Raft journal, or lacks entries.</exception>
    public RaftLog(Func<ReplayRecord, IRecordLog> openJournal)
        : this(openJournal, Safeguards.All)
    {
    }

    internal RaftLog(Func<ReplayRecord, IRecordLog> openJournal, Safeguards safeguards)
    {
        _safeguards = safeguards;
        var records = openJournal((position, record) => _content.Apply(_lastPosition = position, JournalFrame.Decode(record)));
        if (!_content.IsComplete)
        {
            records.Dispose();
            throw new InvalidDataException($"the Raft journal lacks entries after index {_content.Base.Index}: a log segment is missing");
        }

        CommitIndex = _content.Base.Index;
        _voters = _content.Base.Voters;
        _journal = new Journal(records, _lastPosition);
        var committedChange = VoterChanges(CommitIndex, _content.LastIndex).SkipLast(1).LastOrDefault();
        AdvanceCommit(RaftIndex.Max(_content.StoredCommitIndex, committedChange));
    }

    public TermNumber Term => Locked(static log => log._content.Vote.Term);

    /// <summary>The member that this one voted for in the current term; 0 for none.</summary>
    public ulong VotedFor => Locked(static log => log._content.Vote.Candidate);

    public SnapshotMetadata Base => Locked(static log => log._content.Base);

    public RaftIndex LastIndex => Locked(static log => log._content.LastIndex);

    /// <summary>The approximate memory that the entries occupy.</summary>
    public long SizeBytes => Locked(static log => log._content.SizeBytes);

    public int MaxPayloadBytes => _journal.MaxPayloadBytes;

    /// <summary>The last entry that this process knows to be committed. It restarts near the base.</summary>
    public RaftIndex CommitIndex
    {
        get => new(Volatile.Read(ref _commitIndex));
        private set => Interlocked.Exchange(ref _commitIndex, value.Value);
    }

    /// <summary>The voters as of the commit index.</summary>
    public VoterSet Voters => _voters;

    /// <summary>Completes with the cause when the log can no longer be written. The member must then stop.</summary>
    public Task<Exception> Failed => _journal.Failed;

    /// <summary>The index of the uncommitted voter change; 0 if there is none.</summary>
    internal RaftIndex PendingVoterChange =>
        Locked(static log => log.VoterChanges(log.CommitIndex, log._content.LastIndex).LastOrDefault());

    internal (RaftIndex Index, TermNumber Term) LastCommitted =>
        Locked(static log => (log.CommitIndex, log._content.TermAt(log.CommitIndex)!.Value));

    internal Task NextCommit => _committed.Next;

    internal Task NextVoterChange => _votersChanged.Next;

    internal Safeguards Safeguards => _safeguards;

    /// <summary>The trimmed entries that can still be sent to other members; null if this log keeps none.</summary>
    internal RetainedEntries? Retained { get; set; }

    internal FlushTimes Flushes => _journal.Flushes;

    /// <summary>
    /// Makes a new log that of a founding member. All founders must pass the same voters. The log starts after index 1, so a member that joins later first
    /// receives a snapshot, which names the voters.
    /// </summary>
    /// <param name="voters">The founders.</param>
    /// <param name="term">The term before the first election.</param>
    /// <param name="summary">The <see cref="SnapshotMetadata.Summary"/> of the initial state.</param>
    /// <exception cref="InvalidOperationException">The log is not new.</exception>
    public Task Bootstrap(VoterSet voters, TermNumber term, ReadOnlyMemory<byte> summary = default)
    {
        lock (_gate)
        {
            return _lastPosition == 0
                ? Rebase(
                    new JournalFrame.Base(new JournalFrame.Vote(term, 0), 1, new SnapshotMetadata(1, term, voters) { Summary = summary }))
                : throw new InvalidOperationException("Only a new Raft log can be bootstrapped.");
        }
    }

    /// <summary>
    /// Makes a member the only voter without a quorum, and commits its whole log and one more entry. No node may run on the log. The other voters must never
    /// be heard again, because their logs may conflict with these commits.
    /// </summary>
    public Task ForceSoleVoter(ulong member, ReadOnlyMemory<byte> payload)
    {
        lock (_gate)
        {
            var term = _content.Vote.Term + 1;
            Stage(new JournalFrame.Vote(term, member));
            Stage(new JournalFrame.Entry(_content.LastIndex + 1, new RaftEntry(term, EntryKind.Data, payload)));
            Stage(new JournalFrame.Entry(_content.LastIndex + 1, new RaftEntry(term, EntryKind.Voters, new VoterSet([member]).Encode())));
            AdvanceCommit(_content.LastIndex);
            return Flush();
        }
    }

    /// <summary>Reads entries, at least one and otherwise no more than a size. It stops at the last entry.</summary>
    public LogSlice Read(RaftIndex first, RaftIndex last, long maxBytes)
    {
        lock (_gate)
        {
            if (first <= _content.Base.Index)
            {
                return new LogSlice(_content.Base, []);
            }

            var entries = new List<RaftEntry>();
            var end = RaftIndex.Min(last, _content.LastIndex);
            var bytes = 0L;
            for (var index = first; index <= end; index++)
            {
                bytes += _content[index].Payload.Length;
                if (bytes > maxBytes && index != first)
                {
                    break;
                }

                entries.Add(_content[index]);
            }

            return new LogSlice(null, entries);
        }
    }

    /// <summary>Waits until an index is committed. It fails if the token is canceled first.</summary>
    public Task WaitForCommit(RaftIndex index, CancellationToken cancellationToken)
    {
        lock (_gate)
        {
            if (cancellationToken.IsCancellationRequested)
            {
                return Task.FromCanceled(cancellationToken);
            }

            return index <= CommitIndex ? Task.CompletedTask : _waiters.Add(index, cancellationToken);
        }
    }

    /// <summary>
    /// Discards from memory the committed entries up to an index, which the state machine has applied. A member that needs them gets a
    /// snapshot, unless they are retained. The journal keeps them until a <see cref="Checkpoint"/>, so they are back after a restart.
    /// </summary>
    /// <param name="index">The last entry to discard.</param>
    /// <param name="summary">The <see cref="SnapshotMetadata.Summary"/> as of that entry.</param>
    public void Trim(RaftIndex index, ReadOnlyMemory<byte> summary = default)
    {
        lock (_gate)
        {
            ArgumentOutOfRangeException.ThrowIfGreaterThan(index, CommitIndex);
            if (index > _content.Base.Index)
            {
                var change = VoterChanges(_content.Base.Index, index).LastOrDefault();
                var voters = change == 0 ? _content.Base.Voters : VoterSet.Decode(_content[change].Payload.Span);
                var newBase = new SnapshotMetadata(index, _content[index].Term, voters) { Summary = summary };
                _content.Apply(_lastPosition, new JournalFrame.Base(_content.Vote, _content.LastIndex, newBase));
            }
        }
    }

    /// <summary>Discards from the journal the entries up to a base, whose effects the state machine has made durable. It does nothing if the base has changed since.</summary>
    public Task Checkpoint(SnapshotMetadata durable)
    {
        lock (_gate)
        {
            return ReferenceEquals(durable, _content.Base) ? Rebase(new JournalFrame.Base(_content.Vote, _content.LastIndex, durable)) : Task.CompletedTask;
        }
    }

    public void Dispose()
    {
        _journal.Dispose();
        Retained?.Dispose();
    }

    /// <inheritdoc cref="Journal.ReportTo"/>
    internal void ReportTo(CommitLogMetrics metrics) => _journal.ReportTo(metrics);

    /// <summary>Prepares the journal's frames so far to leave no trace after a checkpoint, and returns the last one's position.</summary>
    internal Task<long> BeginErasure() => _journal.BeginErasure();

    /// <summary>Whether a checkpoint has removed the journal's frames up to a position.</summary>
    internal bool HasRecycled(long throughPosition) => _journal.HasRecycled(throughPosition);

    /// <summary>The term of an entry; null if it has been trimmed or does not exist.</summary>
    internal TermNumber? TermAt(RaftIndex index)
    {
        lock (_gate)
        {
            return _content.TermAt(index);
        }
    }

    /// <summary>The last index that may still match a leader whose entry at an index does not. A whole term is skipped at a time.</summary>
    internal RaftIndex LastPossibleMatch(RaftIndex mismatch)
    {
        lock (_gate)
        {
            var index = RaftIndex.Min(mismatch, _content.LastIndex);
            for (var term = _content.TermAt(mismatch); index > CommitIndex && _content.TermAt(index) == term;)
            {
                index--;
            }

            return index;
        }
    }

    /// <summary>Completes when all changes so far are durable.</summary>
    internal Task Flush() => Locked(static log => log._journal.WhenDurable(log._lastPosition));

    internal Task SaveVote(TermNumber term, ulong candidate)
    {
        lock (_gate)
        {
            return _journal.WhenDurable(Stage(new JournalFrame.Vote(term, candidate)));
        }
    }

    /// <summary>Appends an entry as the leader, without waiting for the flush. Returns its index, or null if its term is over.</summary>
    /// <exception cref="EtcdException">The entry does not fit into a record of the journal.</exception>
    internal RaftIndex? TryPropose(RaftEntry entry)
    {
        // It would fail the journal of every member that receives it.
        EtcdException.ThrowIf(entry.Payload.Length > _journal.MaxPayloadBytes ? EtcdError.RequestTooLarge : null);
        lock (_gate)
        {
            if (entry.Term != _content.Vote.Term && _safeguards.HasFlag(Safeguards.ProposalTerm))
            {
                return null;
            }

            if (entry.Kind == EntryKind.Voters && (PendingVoterChange != 0 || VoterSet.Decode(entry.Payload.Span).Ids.SymmetricExcept(_voters.Ids).Count != 1))
            {
                throw new InvalidOperationException("A voter change must add or remove one voter, after the previous change has been committed.");
            }

            Stage(new JournalFrame.Entry(_content.LastIndex + 1, entry));
            return _content.LastIndex;
        }
    }

    /// <summary>Appends the leader's entries as a follower. The entry before the first one must match.</summary>
    internal Task Accept(RaftIndex first, IReadOnlyList<RaftEntry> entries)
    {
        lock (_gate)
        {
            for (var i = 0; i < entries.Count; i++)
            {
                var index = first + i;
                if (index > CommitIndex
                    && (_content.TermAt(index) != entries[i].Term || !_safeguards.HasFlag(Safeguards.CutOnlyAtConflict)))
                {
                    Stage(new JournalFrame.Entry(index, entries[i]));
                }
            }

            // A request can carry two voter changes with a commit index from before both. The second proves that the first is committed.
            if (entries.Any(static entry => entry.Kind == EntryKind.Voters)
                && VoterChanges(CommitIndex, first + entries.Count - 1).SkipLast(1).LastOrDefault() is { Value: not 0 } committed)
            {
                return Task.WhenAll(Flush(), Commit(committed, CancellationToken.None).AsTask());
            }

            // Even a heartbeat acknowledges the entry before it, which this member may have staged as a leader.
            return _safeguards.HasFlag(Safeguards.FollowerFlush) ? Flush() : Task.CompletedTask;
        }
    }

    /// <summary>Continues from a snapshot that the state machine has made durable. Later entries stay only if the log matches the snapshot.</summary>
    internal Task Install(SnapshotMetadata snapshot)
    {
        lock (_gate)
        {
            // The commit index may have passed the snapshot since the library checked it.
            if (snapshot.Index <= CommitIndex)
            {
                return Flush();
            }

            var lastKept = _content.TermAt(snapshot.Index) == snapshot.Term ? _content.LastIndex : snapshot.Index;
            return Rebase(new JournalFrame.Base(_content.Vote, lastKept, snapshot));
        }
    }

    /// <summary>Advances the commit index, once the entry is durable here. The library counts the leader toward the quorum without asking for a flush.</summary>
    /// <returns>The number of newly committed entries.</returns>
    internal async ValueTask<long> Commit(RaftIndex index, CancellationToken cancellationToken)
    {
        Task durable;
        lock (_gate)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var needsFlush = index > CommitIndex && _safeguards.HasFlag(Safeguards.LeaderFlush);
            durable = needsFlush ? _journal.WhenDurable(_content.PositionOf(index)) : Task.CompletedTask;
        }

        await durable.WaitAsync(cancellationToken);
        lock (_gate)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return AdvanceCommit(index);
        }
    }

    /// <summary>Advances the commit index to an entry that another member knows to be committed, if this log has that entry.</summary>
    /// <param name="entry">The committed entry.</param>
    /// <param name="knownInTerm">The other member's term. Only leaders of that term or a later one are certain to have the entry.</param>
    /// <param name="cancellationToken">A token that cancels the wait for the disk.</param>
    internal async ValueTask LearnCommit(
        (RaftIndex Index, TermNumber Term) entry, TermNumber knownInTerm, CancellationToken cancellationToken)
    {
        if (knownInTerm <= Term && TermAt(entry.Index) == entry.Term)
        {
            await Commit(entry.Index, cancellationToken);
        }
    }

    private T Locked<T>(Func<RaftLog, T> read)
    {
        lock (_gate)
        {
            return read(this);
        }
    }

    private long Stage(JournalFrame frame)
    {
        _lastPosition = _journal.Stage(frame);
        _content.Apply(_lastPosition, frame);
        return _lastPosition;
    }

    private IEnumerable<RaftIndex> VoterChanges(RaftIndex after, RaftIndex through)
    {
        for (var index = after + 1; index <= through; index++)
        {
            if (_content[index].Kind == EntryKind.Voters)
            {
                yield return index;
            }
        }
    }

    private long AdvanceCommit(RaftIndex index, VoterSet? voters = null)
    {
        var count = index - CommitIndex;
        if (count <= 0)
        {
            return 0;
        }

        if (voters is null && VoterChanges(CommitIndex, index).LastOrDefault() is { Value: not 0 } change)
        {
            voters = VoterSet.Decode(_content[change].Payload.Span);
            if (change > _content.StoredCommitIndex)
            {
                Stage(new JournalFrame.Commit(index));
            }
        }

        if (voters is not null)
        {
            _voters = voters;
            _votersChanged.Notify();
        }

        CommitIndex = index;
        _waiters.Complete(index);
        _committed.Notify();
        return count;
    }

    private Task Rebase(JournalFrame.Base frame)
    {
        var position = Stage(frame);
        AdvanceCommit(frame.Value.Index, frame.Value.Voters);
        return RecycleAfter(position, _content.LastIndex > frame.Value.Index ? _content.PositionOf(frame.Value.Index + 1) : position);
    }

    private async Task RecycleAfter(long basePosition, long firstNeeded)
    {
        // Yield, so that no file is removed under the lock.
        await _journal.WhenDurable(basePosition).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        _journal.Recycle(firstNeeded - 1);
    }
}
