using Google.Protobuf;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Protos;

namespace Granary.Mvcc.Evaluation;

/// <summary>
/// Evaluates write requests in sequence, each on the state that the previous one left, and produces only their responses and effects. It
/// assumes that the batch gets the revisions directly after the committed state. If the log assigns others, <see cref="MoveTo"/> shifts all
/// assumed revisions.
/// </summary>
public sealed class BatchEvaluation
{
    private readonly BatchState _batch;
    private readonly PutEvaluation _puts;
    private readonly DeletionEvaluation _deletions;
    private readonly TxnEvaluation _txns;
    private readonly List<LeaseChange> _leaseChanges = [];
    private readonly List<IMessage> _responses = [];
    private List<LoggedOrigin>? _origins;

    /// <param name="committed">The state before the batch.</param>
    /// <param name="evaluatesBulk">
    /// If false, a large deletion or revocation outside a txn throws <see cref="BulkDeletionException"/>.
    /// </param>
    /// <param name="listedDeletions">A deletion of more keys than this is large, and is recorded as one bulk deletion.</param>
    /// <param name="listedBytes">A deletion whose key-values exceed this many bytes is also large.</param>
    public BatchEvaluation(IKeyspaceView committed, bool evaluatesBulk = true, int listedDeletions = 2048, long listedBytes = 4 << 20)
    {
        _batch = new BatchState(committed);
        _puts = new PutEvaluation(_batch);
        _deletions = new DeletionEvaluation(_batch, evaluatesBulk, listedDeletions, listedBytes);
        _txns = new TxnEvaluation(_batch, _puts, _deletions);
    }

    /// <summary>Called with the number of additional bytes read for the responses. It may throw to abort the request.</summary>
    public Action<long>? OnRead
    {
        get => _batch.OnRead;
        set => _batch.OnRead = value;
    }

    /// <summary>The revision of the first commit; the others follow it without a gap.</summary>
    public long FirstRevision => _batch.FirstRevision;

    /// <summary>The effects of each request that changed something, in order. One commit, one revision.</summary>
    public IReadOnlyList<IReadOnlyList<Effect>> Commits => _batch.Commits;

    /// <summary>The total number of key changes in all commits.</summary>
    public long ChangeCount => _batch.ChangeCount;

    /// <summary>The size in bytes of the superseded values, which stay in memory until the batch is applied.</summary>
    public long SupersededBytes => _batch.SupersededBytes;

    /// <summary>
    /// Whether an outcome depends on the number of one of this batch's own revisions. If so, the batch cannot be given another first
    /// revision.
    /// </summary>
    public bool ReliesOnFirstRevision => _batch.ReliesOnFirstRevision;

    /// <summary>The lease grants and revocations, in order. They all take the batch's position in the log.</summary>
    public IReadOnlyList<LeaseChange> LeaseChanges => _leaseChanges;

    /// <summary>The writes that have an origin and changed something; null if there are none.</summary>
    public IReadOnlyList<LoggedOrigin>? Origins => _origins;

    /// <summary>The batch's read set and write set of leases.</summary>
    public LeaseReadWriteSet Leases => _batch.Leases;

    /// <inheritdoc cref="BatchState.Quotas"/>
    public QuotaLedger? Quotas => _batch.Quotas;

    /// <summary>Whether the batch changed nothing, so that there is nothing to append.</summary>
    public bool IsIdle => Commits.Count == 0 && _leaseChanges.Count == 0;

    /// <summary>Checks alarms and the caller's permissions, and evaluates a write of any kind.</summary>
    /// <exception cref="EtcdException">The request is rejected.</exception>
    public IMessage Write(IMessage request, Caller caller, CancellationToken cancellationToken)
    {
        if ((AlarmRules.Check(request, _batch.View) ?? RequestAccess.Check(_batch.View, caller, request, Leases.AddKeysRead)) is { } error)
        {
            throw new EtcdException(error);
        }

        var changes = Commits.Count + _leaseChanges.Count;
        IMessage response = request switch
        {
            PutRequest put => Put(put),
            TxnRequest txn => Txn(txn, cancellationToken),
            DeleteRangeRequest delete => DeleteRange(delete, cancellationToken),
            LeaseGrantRequest grant => Grant(grant),
            LeaseRevokeRequest revoke => Revoke(revoke, cancellationToken),
            _ => throw new ArgumentException($"{request.Descriptor.Name} is not a write request.", nameof(request)),
        };
        if (caller.Origin is { } origin && Commits.Count + _leaseChanges.Count > changes)
        {
            (_origins ??= []).Add(new LoggedOrigin(origin.Process, origin.Sequence, Commits.Count));
        }

        return response;
    }

    /// <summary>Grants a lease with the request's ID and TTL, both of which have already been validated.</summary>
    public LeaseGrantResponse Grant(LeaseGrantRequest request) =>
        Evaluate(
            request,
            static (self, request, _) =>
            {
                if (self._batch.HasLease(request.ID))
                {
                    throw new EtcdException(EtcdError.LeaseExists);
                }

                self._batch.View.SetLease(request.ID, exists: true);
                self._leaseChanges.Add(new LeaseChange(request.ID, request.TTL));
                return new LeaseGrantResponse { Header = self._batch.Header(), ID = request.ID, TTL = request.TTL };
            },
            default);

    /// <summary>Revokes a lease. All its keys are deleted in one commit, in key order.</summary>
    public LeaseRevokeResponse Revoke(LeaseRevokeRequest request, CancellationToken cancellationToken) =>
        Evaluate(
            request,
            static (self, request, token) =>
            {
                if (!self._batch.HasLease(request.ID))
                {
                    throw new EtcdException(EtcdError.LeaseNotFound);
                }

                self._batch.Leases.AddKeysRead(request.ID);
                self._batch.Leases.AddKeysWritten(request.ID);
                self._deletions.DeleteAttached(request.ID, token);
                self._batch.View.SetLease(request.ID, exists: false);
                self._leaseChanges.Add(new LeaseChange(request.ID, 0));
                return new LeaseRevokeResponse { Header = self._batch.Header() };
            },
            cancellationToken);

    public PutResponse Put(PutRequest request) =>
        Evaluate(
            request,
            static (self, request, _) =>
            {
                self._puts.Check(request, leaseFirst: true);
                return self._puts.Apply(request);
            },
            default);

    public DeleteRangeResponse DeleteRange(DeleteRangeRequest request, CancellationToken cancellationToken) =>
        Evaluate(request, static (self, request, token) => self._deletions.Apply(request, isTxn: false, token), cancellationToken);

    public TxnResponse Txn(TxnRequest request, CancellationToken cancellationToken) =>
        Evaluate(request, static (self, request, token) => self._txns.Apply(request, token), cancellationToken);

    /// <summary>Shifts every revision that this evaluation assumed to the batch's actual position in the log.</summary>
    public void MoveTo(long firstRevision)
    {
        var distance = firstRevision - FirstRevision;
        if (distance == 0)
        {
            return;
        }

        if (ReliesOnFirstRevision)
        {
            throw new InvalidOperationException("A batch that depends on its first revision was assigned a different one.");
        }

        var shift = new RevisionShift(_batch.View.Committed.Revision, distance);
        foreach (var commit in Commits)
        {
            foreach (var effect in commit)
            {
                shift.Move(effect);
            }
        }

        for (var i = 0; i < _responses.Count; i++)
        {
            shift.Move(_responses[i]);
        }

        for (var i = 0; i < Commits.Count; i++)
        {
            _batch.Commits[i] = shift.Moved(Commits[i]);
        }

        _batch.FirstRevision = firstRevision;
    }

    private TResponse Evaluate<TRequest, TResponse>(
        TRequest request,
        Func<BatchEvaluation, TRequest, CancellationToken, TResponse> evaluate,
        CancellationToken cancellationToken)
        where TResponse : IMessage
    {
        try
        {
            var response = evaluate(this, request, cancellationToken);
            _batch.Keep();
            _responses.Add(response);
            return response;
        }
        catch
        {
            _batch.Undo();
            throw;
        }
    }
}
