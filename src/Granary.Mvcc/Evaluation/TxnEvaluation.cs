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
        var path = ChoosePath(request, cancellationToken);
        CheckPuts(path);
        CheckRanges(path);
        var response = ApplyPath(path, cancellationToken);
        response.Header = batch.Header();
        return response;
    }

    /// <summary>The branches that the comparisons select, all evaluated on the state before the txn.</summary>
    private TxnPath ChoosePath(TxnRequest request, CancellationToken cancellationToken)
    {
        var succeeded = true;
        foreach (var compare in request.Compare)
        {
            // The batch's own revisions exceed every committed one, whichever numbers they get.
            var isWithCommitted = Math.Max(compare.ModRevision, compare.CreateRevision) <= batch.View.Committed.Revision;
            if (!CompareEvaluation.Holds(compare, batch.View, isWithCommitted ? null : RecordRevisionRead, cancellationToken))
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
