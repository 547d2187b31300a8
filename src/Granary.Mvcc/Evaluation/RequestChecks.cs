using Google.Protobuf;
using Google.Protobuf.Collections;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Keys;
using Granary.Protos;

namespace Granary.Mvcc.Evaluation;

/// <summary>Validates a request's structure, without any state, in the order of etcd's checks.</summary>
public static class RequestChecks
{
    // The protobuf library parses up to 100 levels of nesting, and each nested txn takes two. The response must be parsable too.
    private const int MaxTxnDepth = 40;

    public static EtcdError? Check(RangeRequest request)
    {
        if (request.Key.IsEmpty)
        {
            return EtcdError.EmptyKey;
        }

        return (uint)request.SortOrder > (uint)RangeRequest.Types.SortOrder.Descend
            || (uint)request.SortTarget > (uint)RangeRequest.Types.SortTarget.Value
                ? EtcdError.InvalidSortOption
                : null;
    }

    /// <summary>The additional checks of RangeStream, which supports only key order and no filters.</summary>
    public static EtcdError? CheckStream(RangeRequest request)
    {
        if (Check(request) is { } error)
        {
            return error;
        }

        if (request.SortOrder != RangeRequest.Types.SortOrder.None
            && (request.SortOrder != RangeRequest.Types.SortOrder.Ascend || request.SortTarget != RangeRequest.Types.SortTarget.Key))
        {
            return EtcdError.StreamSortOrder;
        }

        return RangeEvaluation.HasFilter(request) ? EtcdError.StreamFilter : null;
    }

    public static EtcdError? Check(PutRequest request)
    {
        if (request.Key.IsEmpty)
        {
            return EtcdError.EmptyKey;
        }

        if (request.IgnoreValue && !request.Value.IsEmpty)
        {
            return EtcdError.ValueProvided;
        }

        return request.IgnoreLease && request.Lease != 0 ? EtcdError.LeaseProvided : null;
    }

    public static EtcdError? Check(DeleteRangeRequest request) => request.Key.IsEmpty ? EtcdError.EmptyKey : null;

    /// <param name="request">The txn. Both branches and all nested txns are checked.</param>
    /// <param name="maxOps">The limit for each of the comparisons, success operations and failure operations. A nested txn gets what the outer
    /// one leaves.</param>
    public static EtcdError? Check(TxnRequest request, int maxOps)
    {
        if (request.Batch is not { } batch)
        {
            return CheckShape(request, maxOps, MaxTxnDepth) ?? TxnKeyOverlap.Check(request);
        }

        if (batch.Count == 0 || request is not { Compare: [], Success: [], Failure: [] })
        {
            return EtcdError.InvalidBatch;
        }

        return batch.Count > Math.Max(1, maxOps) ? EtcdError.TooManyOps : IsPlain(batch, maxOps) ? null : Check(batch.ToTxn(), maxOps);
    }

    // Whether its txn is certain to be valid: it is well within the limit, and changes only single keys, each once.
    private static bool IsPlain(WriteBatch batch, int maxOps)
    {
        for (var write = 0; write < batch.Count; write++)
        {
            if (batch.Count + Math.Max(batch.ConditionsOf(write).Length, batch.OperationsOf(write).Length) > maxOps)
            {
                return false;
            }
        }

        foreach (var condition in batch.Conditions)
        {
            if (condition.Key.IsEmpty)
            {
                return false;
            }
        }

        var changed = new HashSet<ByteString>(batch.Operations.Length, KeyComparer.Instance);
        foreach (var operation in batch.Operations)
        {
            var key = operation is DeleteRangeRequest { RangeEnd.IsEmpty: true } deletion ? deletion.Key : (operation as PutRequest)?.Key;
            if (key is null || key.IsEmpty || !changed.Add(key))
            {
                return false;
            }
        }

        return true;
    }

    private static EtcdError? CheckShape(TxnRequest request, int maxOps, int depthLeft)
    {
        if (!request.Writes.IsEmpty)
        {
            return EtcdError.InvalidBatch;
        }

        var ops = Math.Max(request.Compare.Count, Math.Max(request.Success.Count, request.Failure.Count));
        if (ops > maxOps || depthLeft == 0)
        {
            return EtcdError.TooManyOps;
        }

        foreach (var compare in request.Compare)
        {
            if (compare.Key.IsEmpty)
            {
                return EtcdError.EmptyKey;
            }
        }

        return CheckBranch(request.Success, maxOps - ops, depthLeft - 1) ?? CheckBranch(request.Failure, maxOps - ops, depthLeft - 1);
    }

    private static EtcdError? CheckBranch(RepeatedField<RequestOp> branch, int opsLeft, int depthLeft)
    {
        foreach (var op in branch)
        {
            var error = op.RequestCase switch
            {
                RequestOp.RequestOneofCase.RequestRange => Check(op.RequestRange),
                RequestOp.RequestOneofCase.RequestPut => Check(op.RequestPut),
                RequestOp.RequestOneofCase.RequestDeleteRange => Check(op.RequestDeleteRange),
                RequestOp.RequestOneofCase.RequestTxn => CheckShape(op.RequestTxn, opsLeft, depthLeft),
                _ => EtcdError.KeyNotFound,
            };
            if (error is not null)
            {
                return error;
            }
        }

        return null;
    }
}
