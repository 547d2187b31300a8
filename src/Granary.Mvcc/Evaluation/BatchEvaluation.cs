using Google.Protobuf;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Protos;

namespace Granary.Mvcc.Evaluation;

/// <summary>
/// Decides the outcome of write requests one after the other, each on the state that the one before it left: the responses
/// and the effects, nothing else. It assumes that the batch gets the revisions right behind the committed state;
/// when the log gives others, <see cref="MoveTo"/> moves all that was assumed.
/// </summary>
public sealed class BatchEvaluation
{
    private readonly BatchState _batch;
    private readonly PutEvaluation _puts;
    private readonly DeletionEvaluation _deletions;
    private readonly TxnEvaluation _txns;
    private readonly List<LeaseChange> _leaseChanges = [];
    private readonly List<IMessage> _responses = [];

    /// <param name="committed">The state before the batch.</param>
    /// <param name="decidesLarge">False: a deletion or revocation that is large is thrown out by <see cref="LargeDeletionException"/>, unless it is in a txn.</param>
    /// <param name="listedDeletions">A deletion of more keys is large: it names them as a whole.</param>
    /// <param name="listedBytes">So is one of pairs that are more bytes.</param>
    public BatchEvaluation(IKeyspaceView committed, bool decidesLarge = true, int listedDeletions = 2048, long listedBytes = 4 << 20)
    {
        _batch = new BatchState(committed);
        _puts = new PutEvaluation(_batch);
        _deletions = new DeletionEvaluation(_batch, decidesLarge, listedDeletions, listedBytes);
        _txns = new TxnEvaluation(_batch, _puts, _deletions);
    }

    /// <summary>Told how many bytes more have been read for the answers; may give up by throwing.</summary>
    public Action<long>? OnRead
    {
        get => _batch.OnRead;
        set => _batch.OnRead = value;
    }

    /// <summary>The revision of the first commit; the others follow it without a gap.</summary>
    public long FirstRevision => _batch.FirstRevision;

    /// <summary>The effects of each request that changed something, in order. One commit, one revision.</summary>
    public IReadOnlyList<IReadOnlyList<Effect>> Commits => _batch.Commits;

    /// <summary>How many changes all commits are together.</summary>
    public long ChangeCount => _batch.ChangeCount;

    /// <summary>Bytes of the values of pairs that are superseded, which are held until the batch is applied.</summary>
    public long SupersededBytes => _batch.SupersededBytes;

    /// <summary>
    /// True when an outcome rests on the number that a revision of this very batch will have: then no other first revision will do.
    /// </summary>
    public bool ReliesOnFirstRevision => _batch.ReliesOnFirstRevision;

    /// <summary>Leases that come or go, in order, at the place of the batch as a whole.</summary>
    public IReadOnlyList<LeaseChange> LeaseChanges => _leaseChanges;

    /// <summary>What the batch rests on, and does, where leases are concerned.</summary>
    public LeaseFacts Leases => _batch.Leases;

    /// <summary>Whether nothing was changed: then there is nothing to append.</summary>
    public bool IsIdle => Commits.Count == 0 && _leaseChanges.Count == 0;

    /// <summary>Decides a write of any kind, if its caller may make it.</summary>
    /// <exception cref="EtcdException">It is refused.</exception>
    public IMessage Write(IMessage request, Caller caller, CancellationToken cancellationToken)
    {
        if ((AlarmRules.Check(request, _batch.View) ?? AccessRules.Check(_batch.View, caller, request, Leases.NoteRead)) is { } error)
        {
            throw new EtcdException(error);
        }

        return request switch
        {
            PutRequest put => Put(put),
            TxnRequest txn => Txn(txn, cancellationToken),
            DeleteRangeRequest delete => DeleteRange(delete, cancellationToken),
            LeaseGrantRequest grant => Grant(grant),
            LeaseRevokeRequest revoke => Revoke(revoke, cancellationToken),
            _ => throw new ArgumentException($"{request.Descriptor.Name} is not a write request.", nameof(request)),
        };
    }

    /// <summary>Grants the lease with the id and the time to live that the request names; both are checked already.</summary>
    public LeaseGrantResponse Grant(LeaseGrantRequest request) =>
        Decide(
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

    /// <summary>Ends a lease: all of its keys go in one commit, in key order.</summary>
    public LeaseRevokeResponse Revoke(LeaseRevokeRequest request, CancellationToken cancellationToken) =>
        Decide(
            request,
            static (self, request, token) =>
            {
                if (!self._batch.HasLease(request.ID))
                {
                    throw new EtcdException(EtcdError.LeaseNotFound);
                }

                self._batch.Leases.NoteRead(request.ID);
                self._batch.Leases.NoteTouched(request.ID);
                self._deletions.DeleteAttached(request.ID, token);
                self._batch.View.SetLease(request.ID, exists: false);
                self._leaseChanges.Add(new LeaseChange(request.ID, 0));
                return new LeaseRevokeResponse { Header = self._batch.Header() };
            },
            cancellationToken);

    public PutResponse Put(PutRequest request) =>
        Decide(
            request,
            static (self, request, _) =>
            {
                self._puts.Check(request, leaseFirst: true);
                return self._puts.Apply(request);
            },
            default);

    public DeleteRangeResponse DeleteRange(DeleteRangeRequest request, CancellationToken cancellationToken) =>
        Decide(request, static (self, request, token) => self._deletions.Apply(request, isTxn: false, token), cancellationToken);

    public TxnResponse Txn(TxnRequest request, CancellationToken cancellationToken) =>
        Decide(request, static (self, request, token) => self._txns.Apply(request, token), cancellationToken);

    /// <summary>Moves every revision that this evaluation assumed to where the log has put the batch.</summary>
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

    private TResponse Decide<TRequest, TResponse>(
        TRequest request,
        Func<BatchEvaluation, TRequest, CancellationToken, TResponse> decide,
        CancellationToken cancellationToken)
        where TResponse : IMessage
    {
        try
        {
            var response = decide(this, request, cancellationToken);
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
