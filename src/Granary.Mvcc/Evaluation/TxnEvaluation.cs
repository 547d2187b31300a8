using Google.Protobuf;
using Google.Protobuf.Collections;
using Granary.Mvcc.Errors;
using Granary.Protos;

namespace Granary.Mvcc.Evaluation;

/// <summary>Evaluates txns: chooses the branches on the state before the txn, validates all their operations, and then applies them in order.</summary>
internal sealed class TxnEvaluation(BatchState batch, PutEvaluation puts, DeletionEvaluation deletions)
{
    /// <exception cref="EtcdException">The whole txn is rejected.</exception>
    public TxnResponse Apply(TxnRequest request, CancellationToken cancellationToken)
    {
        if (request.Batch is { } writes)
        {
            return Apply(writes, cancellationToken);
        }

        var path = ChoosePath(request, cancellationToken);
        CheckPuts(path);
        CheckRanges(path);
        var response = ApplyPath(path, cancellationToken);
        response.Header = batch.Header();
        return response;
    }

    // The steps are those of a txn.
    private TxnResponse Apply(WriteBatch writes, CancellationToken cancellationToken)
    {
        var outcomes = new byte[writes.Count];

        // A write usually replaces the key of its first condition, which then needs no second lookup.
        var compared = new KeyValue?[writes.Count];

        // The writes of an index repeat most conditions of the one before.
        ReadOnlySpan<Compare> known = [];
        for (var write = 0; write < writes.Count; write++)
        {
            var conditions = writes.ConditionsOf(write);
            var held = 0;
            for (; held < conditions.Length; held++)
            {
                var isKnown = held < known.Length && known[held].Equals(conditions[held]);
                if (!isKnown && !Holds(conditions[held], cancellationToken))
                {
                    break;
                }

                compared[write] ??= batch.View.LastFound;
            }

            known = conditions[..held];
            outcomes[write] = held == conditions.Length ? (byte)1 : (byte)0;
        }

        for (var write = 0; write < writes.Count; write++)
        {
            batch.View.LastFound = compared[write];
            foreach (var operation in outcomes[write] == 1 ? writes.OperationsOf(write) : [])
            {
                if (operation is PutRequest put)
                {
                    puts.Check(put, leaseFirst: false);
                    batch.Put(put, batch.View.Find(put.Key, batch.View.Revision));
                }
                else
                {
                    deletions.Apply((DeleteRangeRequest)operation, isTxn: true, cancellationToken);
                }
            }
        }

        return new TxnResponse { Header = batch.Header(), Succeeded = true, Outcomes = UnsafeByteOperations.UnsafeWrap(outcomes) };
    }

    private bool Holds(Compare compare, CancellationToken cancellationToken)
    {
        // The batch's own revisions exceed every committed one, whichever numbers they get.
        var isWithCommitted = Math.Max(compare.ModRevision, compare.CreateRevision) <= batch.View.Committed.Revision;
        return CompareEvaluation.Holds(compare, batch.View, isWithCommitted ? null : RecordRevisionRead, cancellationToken);
    }

    /// <summary>The branches that the comparisons select, all evaluated on the state before the txn.</summary>
    private TxnPath ChoosePath(TxnRequest request, CancellationToken cancellationToken)
    {
        var succeeded = true;
        foreach (var compare in request.Compare)
        {
            if (!Holds(compare, cancellationToken))
            {
                succeeded = false;
                break;
            }
        }

        var path = new TxnPath(succeeded, succeeded ? request.Success : request.Failure);
        foreach (var op in path.Ops)
        {
            if (op.RequestCase == RequestOp.RequestOneofCase.RequestTxn)
            {
                (path.Nested ??= []).Add(ChoosePath(op.RequestTxn, cancellationToken));
            }
        }

        return path;
    }

    private void RecordRevisionRead(KeyValue keyValue)
    {
        if (keyValue.ModRevision > batch.View.Committed.Revision)
        {
            batch.ReliesOnFirstRevision = true;
        }
    }

    private void CheckPuts(TxnPath path)
    {
        var nested = 0;
        foreach (var op in path.Ops)
        {
            if (op.RequestCase == RequestOp.RequestOneofCase.RequestTxn)
            {
                CheckPuts(path.Nested![nested++]);
            }
            else if (op.RequestCase == RequestOp.RequestOneofCase.RequestPut)
            {
                puts.Check(op.RequestPut, leaseFirst: false);
            }
        }
    }

    private void CheckRanges(TxnPath path)
    {
        var nested = 0;
        foreach (var op in path.Ops)
        {
            if (op.RequestCase == RequestOp.RequestOneofCase.RequestTxn)
            {
                CheckRanges(path.Nested![nested++]);
            }
            else if (op.RequestCase == RequestOp.RequestOneofCase.RequestRange && op.RequestRange.Revision is not 0 and var revision)
            {
                // Unlike outside a txn, a negative revision is not treated as the current one in this check.
                if (revision > batch.View.Committed.Revision)
                {
                    throw new EtcdException(EtcdError.FutureRevision);
                }

                if (revision < batch.View.CompactedRevision)
                {
                    throw new EtcdException(EtcdError.Compacted);
                }
            }
        }
    }

    private TxnResponse ApplyPath(TxnPath path, CancellationToken cancellationToken)
    {
        var response = new TxnResponse { Succeeded = path.Succeeded };
        response.Responses.Capacity = path.Ops.Count;
        var nested = 0;
        foreach (var op in path.Ops)
        {
            var answer = new ResponseOp();
            switch (op.RequestCase)
            {
                case RequestOp.RequestOneofCase.RequestRange:
                    answer.ResponseRange = ApplyRange(op.RequestRange, cancellationToken);
                    break;
                case RequestOp.RequestOneofCase.RequestPut:
                    answer.ResponsePut = puts.Apply(op.RequestPut);
                    break;
                case RequestOp.RequestOneofCase.RequestDeleteRange:
                    answer.ResponseDeleteRange = deletions.Apply(op.RequestDeleteRange, isTxn: true, cancellationToken);
                    break;
                default:
                    answer.ResponseTxn = ApplyPath(path.Nested![nested++], cancellationToken);
                    answer.ResponseTxn.Header = new ResponseHeader();
                    break;
            }

            response.Responses.Add(answer);
        }

        return response;
    }

    private RangeResponse ApplyRange(RangeRequest request, CancellationToken cancellationToken)
    {
        if (RangeEvaluation.HasFilter(request) && batch.View.HasChanges)
        {
            // A filter may have compared revisions that are only assumed so far.
            batch.ReliesOnFirstRevision = true;
        }

        return RangeEvaluation.Run(request, batch.View, cancellationToken, batch.OnRead);
    }

    private sealed class TxnPath(bool succeeded, RepeatedField<RequestOp> ops)
    {
        public bool Succeeded => succeeded;

        public RepeatedField<RequestOp> Ops => ops;

        /// <summary>The paths of the nested txns among the operations, in their order.</summary>
        public List<TxnPath>? Nested { get; set; }
    }
}
