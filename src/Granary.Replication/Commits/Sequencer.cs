using Google.Protobuf;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Mvcc.Limits;
using Granary.Protos.Admin;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Replicas.Views;

namespace Granary.Replication.Commits;

/// <summary>Orders records in the log, assigns their revisions, and rejects batches that were evaluated on outdated state.</summary>
/// <param name="state">The replica's state before the first record to be sequenced.</param>
/// <param name="quotas">The replica's usage of the quotas, which includes all published records.</param>
/// <param name="maxFences">The number of fences that are kept individually.</param>
/// <remarks>
/// <para>
/// Writes use optimistic concurrency. A grain evaluates a batch on a snapshot of the replica, and the sequencer later validates it against
/// every record sequenced since then, including records that are not yet durable or applied. Only the commit log's thread calls the
/// sequencer. The invariant is that an accepted batch has the same outcome as if it had been evaluated at its position in the log, so the
/// log order is a serial order.
/// </para>
/// <para>
/// Keys need no check here. A range's batches in flight share no key, a cross-range write latches its ranges first, and the grain
/// validates its own large range deletions. The sequencer checks the state that ranges share. A batch conflicts if any of these holds:
/// </para>
/// <list type="bullet">
/// <item>One of its ranges has been split or merged, so another grain owns its keys.</item>
/// <item>
/// Its outcome depends on the number of one of its own revisions, and another batch has taken that revision. This happens when a
/// transaction compares or filters by a revision written earlier in the same batch. Any other batch is simply renumbered.
/// </item>
/// <item>
/// An alarm, auth or limit record was sequenced after its snapshot. The batch may contain a write that the alarm or the limit forbids, or whose
/// permission has since been revoked.
/// </item>
/// <item>
/// A lease in its read set has changed since its snapshot (see <c>LeaseConflictIndex</c>). Otherwise a put could attach a key to a revoked
/// lease, or a revocation could miss a key that another range has just attached.
/// </item>
/// <item>Together with the batches of other ranges, it would exceed a quota.</item>
/// <item>One of its writes was fenced, because its sender may have sent it again.</item>
/// </list>
/// <para>
/// A conflicting batch leaves nothing in the log. Its grain re-evaluates and retries it, which the client does not see. Two cases fail
/// instead of being retried: a batch from another term, and any batch while only the disk space reserved for compactions is left.
/// </para>
/// </remarks>
internal sealed class Sequencer(ReplicaState state, QuotaCounters quotas, int maxFences)
{
    private readonly LeaseConflictIndex _leases = new();
    private readonly FencedWrites _fenced = new(maxFences);

    // What the unpublished batches add to the usage of each quota's prefix.
    private readonly Dictionary<ByteString, DataSize> _unappliedUsage = new(KeyComparer.Instance);
    private RangeMap _ranges = state.Ranges!;
    private LimitSet _limits = state.Limits;
    private long _compactedRevision = state.CompactedRevision;
    private AuthState _auth = state.Auth;

    // The index of the last alarm, auth or limit record. A batch evaluated before it conflicts.
    private RecordIndex _rulesIndex;

    /// <summary>The revision after all sequenced records, whether or not they have been applied.</summary>
    public long LastRevision { get; private set; } = state.Revision;

    /// <summary>Whether a write was fenced. Any thread may ask.</summary>
    public bool IsFenced(ulong process, long sequence) => _fenced.Contains(process, sequence);

    /// <summary>Stops accounting for a record. The replica must publish it before the next one is sequenced.</summary>
    public void OnApplied(PendingRecord pending)
    {
        foreach (var (quota, change) in (pending as PendingBatch)?.Batch.Evaluation.Quotas?.Changes ?? [])
        {
            var remaining = _unappliedUsage.GetValueOrDefault(quota.Prefix) - change;
            if (remaining == default)
            {
                _unappliedUsage.Remove(quota.Prefix);
            }
            else
            {
                _unappliedUsage[quota.Prefix] = remaining;
            }
        }
    }

    /// <summary>
    /// Validates a pending record and returns the log record to append. Returns null if it is rejected, conflicts or changes nothing.
    /// </summary>
    public LogRecord? Sequence(PendingRecord pending, TermNumber term, DiskCapacity space)
    {
        switch (pending)
        {
            case PendingFence { Origin: { } fenced } when fenced.Term == term.Value:
                _fenced.Add(fenced.Process, fenced.Sequence);
                return null;

            case PendingAdminRecord { Content: LeaseCheckpointRecord checkpoint } when checkpoint.Term != term.Value:
            case PendingSystemRecord { Origin: { } origin } when origin.Term != term.Value || IsFenced(origin.Process, origin.Sequence):
                pending.Fail(new EtcdException(EtcdError.LeaderChanged));
                return null;

            case PendingCompaction compaction:
                var error = AccessRules.CheckAdmin(_auth, compaction.Caller)
                    ?? CompactionRules.Check(compaction.Revision, _compactedRevision, LastRevision);
                if (error is not null)
                {
                    compaction.Refuse(new EtcdException(error));
                    return null;
                }

                return new CompactionRecord(compaction.Revision);

            case PendingAdminRecord admin:
                if ((AccessRules.CheckAdmin(_auth, admin.Caller) ?? Check(admin.Content)) is { } denied)
                {
                    admin.Refuse(new EtcdException(denied));
                    return null;
                }

                var changesNothing = admin.Content is RangeChangeRecord ranges && ReferenceEquals(_ranges.With(ranges.Change), _ranges);
                return changesNothing ? null : admin.Content;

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
                if (Conflicts(batch, first))
                {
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
    public int Advance(PendingRecord pending, LogRecord record, RecordIndex index)
    {
        if (pending is PendingBatch { Batch.Evaluation: var evaluation })
        {
            _leases.Add(evaluation.Leases, evaluation.LeaseChanges, index);
            foreach (var (quota, change) in evaluation.Quotas?.Changes ?? [])
            {
                _unappliedUsage[quota.Prefix] = _unappliedUsage.GetValueOrDefault(quota.Prefix) + change;
            }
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
            case LimitRecord limit:
                _rulesIndex = index;
                _limits = _limits.With(limit.Limit);
                return 0;
            case RangeChangeRecord ranges:
                _ranges = _ranges.With(ranges.Change);
                return 0;
            case CompactionRecord compaction:
                _compactedRevision = compaction.Revision;
                return 0;
            case RevisionBumpRecord bump:
                LastRevision = Math.Max(LastRevision, bump.Revision);
                _compactedRevision = LastRevision;
                return 0;
            case CommitsRecord commits:
                LastRevision += commits.Commits.Count;
                return commits.Commits.Count;
            default:
                return 0;
        }
    }

    private bool Conflicts(CommitBatch batch, long firstRevision)
    {
        var evaluation = batch.Evaluation;
        var hasLostRange = !_ranges.Contains(batch.Ranges);
        var hasLostRevisions = evaluation.ReliesOnFirstRevision && evaluation.FirstRevision != firstRevision;
        var haveRulesChanged = batch.EvaluatedAt < _rulesIndex;
        if (hasLostRange || hasLostRevisions || haveRulesChanged)
        {
            return true;
        }

        return evaluation.Origins?.Any(origin => IsFenced(origin.Process, origin.Sequence)) is true
            || !_leases.IsUnchanged(evaluation.Leases, batch.EvaluatedAt)
            || evaluation.Quotas?.Fits(UsageOf) is false;
    }

    private EtcdError? Check(LogRecord record) => record switch
    {
        RangeChangeRecord ranges => _ranges.Check(ranges.Change),
        LimitRecord limit => LimitRules.Check(limit.Limit, _limits, _auth),
        _ => null,
    };

    private DataSize? UsageOf(Limit quota) => quotas.Find(quota.Prefix) + _unappliedUsage.GetValueOrDefault(quota.Prefix);
}
