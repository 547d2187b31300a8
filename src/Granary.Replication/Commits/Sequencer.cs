using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Storage.Replicas;

namespace Granary.Replication.Commits;

/// <summary>Orders records in the log, assigns their revisions, and rejects batches that were evaluated on outdated state.</summary>
/// <param name="state">The replica's state before the first record to be sequenced.</param>
/// <remarks>
/// <para>
/// Writes use optimistic concurrency. A grain evaluates a batch on a snapshot of the replica, and the sequencer later validates it against
/// every record sequenced since then, including records that are not yet durable or applied. Only the commit log's thread calls the
/// sequencer. The invariant is that an accepted batch has the same outcome as if it had been evaluated at its position in the log, so the
/// log order is a serial order.
/// </para>
/// <para>
/// Keys need no check here. A range's grain commits one batch at a time, a cross-range write latches its ranges first, and the grain
/// validates its own large range deletions. The sequencer checks the state that ranges share. A batch conflicts if any of these holds:
/// </para>
/// <list type="bullet">
/// <item>Its range map version is not the current one, so it may have been routed to a grain that does not own its keys.</item>
/// <item>
/// Its outcome depends on the number of one of its own revisions, and another batch has taken that revision. This happens when a
/// transaction compares or filters by a revision written earlier in the same batch. Any other batch is simply renumbered.
/// </item>
/// <item>
/// An alarm or auth record was sequenced after its snapshot. The batch may contain a write that the alarm forbids, or whose permission has
/// since been revoked.
/// </item>
/// <item>
/// A lease in its read set has changed since its snapshot (see <c>LeaseFences</c>). Otherwise a put could attach a key to a revoked lease,
/// or a revocation could miss a key that another range has just attached.
/// </item>
/// <item>
/// Its fence returns false: the latch of a cross-range write has expired, so its ranges may have resumed writing. This check must come
/// last, because a successful fence commits the latch and prevents it from expiring.
/// </item>
/// </list>
/// <para>
/// A conflicting batch leaves nothing in the log. Its grain re-evaluates and retries it, which the client does not see. Two cases fail
/// instead of being retried: a batch from another term, and any batch while only the disk space reserved for compactions is left.
/// </para>
/// </remarks>
internal sealed class Sequencer(ReplicaState state)
{
    private readonly LeaseFences _leases = new();
    private readonly long _rangeMapVersion = state.Ranges!.Version;
    private long _compactedRevision = state.CompactedRevision;
    private AuthState _auth = state.Auth;

    // The index of the last alarm or auth record. A batch evaluated before it conflicts.
    private long _rulesIndex;

    /// <summary>The revision after all sequenced records, whether or not they have been applied.</summary>
    public long LastRevision { get; private set; } = state.Revision;

    /// <summary>
    /// Validates a pending record and returns the log record to append. Returns null if it is rejected, conflicts or changes nothing.
    /// </summary>
    public LogRecord? Place(PendingRecord pending, long term, DiskCapacity space)
    {
        switch (pending)
        {
            case PendingCompaction compaction:
                if ((AccessRules.CheckAdmin(_auth, compaction.Caller)
                    ?? CompactionRules.Check(compaction.Revision, _compactedRevision, LastRevision)) is { } error)
                {
                    compaction.Refuse(new EtcdException(error));
                    return null;
                }

                return new CompactionRecord(compaction.Revision);

            case PendingMemberRecord member:
                if (AccessRules.CheckAdmin(_auth, member.Caller) is { } denied)
                {
                    member.Refuse(new EtcdException(denied));
                    return null;
                }

                return member.Content;

            case PendingAuthChange change:
                return change.Evaluate(_auth);

            case PendingBatch { Batch: var batch } waiting:
                if (batch.Term != term)
                {
                    waiting.Fail(new EtcdException(EtcdError.LeaderChanged));
                    return null;
                }

                if (space == DiskCapacity.Compactions)
                {
                    waiting.Fail(new EtcdException(EtcdError.NoSpace));
                    return null;
                }

                var first = LastRevision + 1;
                if (batch.RangeMapVersion != _rangeMapVersion
                    || (batch.Evaluation.ReliesOnFirstRevision && batch.Evaluation.FirstRevision != first)
                    || batch.EvaluatedAt < _rulesIndex
                    || !_leases.Hold(batch.Evaluation.Leases, batch.EvaluatedAt)
                    || batch.Fence?.Invoke() is false)
                {
                    waiting.Completion.TrySetResult(AppendOutcome.Refused);
                    return null;
                }

                batch.Evaluation.MoveTo(first);
                return new CommitsRecord(first, batch.Evaluation.Commits, batch.Evaluation.LeaseChanges);

            default:
                throw new InvalidOperationException($"{pending.GetType().Name} is not a supported log record type.");
        }
    }

    /// <summary>
    /// Accounts for a record that was appended, so that later ones are validated against it. Returns its number of commits.
    /// </summary>
    public int Advance(PendingRecord pending, LogRecord record, long index)
    {
        if (pending is PendingBatch { Batch.Evaluation: var evaluation })
        {
            _leases.Note(evaluation.Leases, evaluation.LeaseChanges, index);
        }

        switch (record)
        {
            case AlarmRecord:
                _rulesIndex = index;
                return 0;
            case AuthRecord auth:
                _rulesIndex = index;
                _auth = _auth.With(auth.Change);
                return 0;
            case CompactionRecord compaction:
                _compactedRevision = compaction.Revision;
                return 0;
            case CommitsRecord commits:
                LastRevision += commits.Commits.Count;
                return commits.Commits.Count;
            default:
                return 0;
        }
    }
}
