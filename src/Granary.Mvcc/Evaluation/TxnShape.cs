using Google.Protobuf;
using Granary.Mvcc.Keys;
using Granary.Protos;

namespace Granary.Mvcc.Evaluation;

/// <summary>Classifies a txn by its operations, without evaluating it.</summary>
public static class TxnShape
{
    /// <summary>Whether every operation of both branches is a plain range; a nested txn makes it a write, even an idle one.</summary>
    public static bool IsReadOnly(TxnRequest request)
    {
        if (!request.Writes.IsEmpty)
        {
            return false;
        }

        foreach (var op in request.Success)
        {
            if (op.RequestCase != RequestOp.RequestOneofCase.RequestRange)
            {
                return false;
            }
        }

        foreach (var op in request.Failure)
        {
            if (op.RequestCase != RequestOp.RequestOneofCase.RequestRange)
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Whether any operation returns key-values, other than the previous version of a put.</summary>
    public static bool Reads(TxnRequest request)
    {
        foreach (var op in request.Success)
        {
            if (Reads(op))
            {
                return true;
            }
        }

        foreach (var op in request.Failure)
        {
            if (Reads(op))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Whether any operation deletes a key range, which may have any number of keys.</summary>
    public static bool DeletesRange(TxnRequest request) =>
        request.Batch is { } batch ? DeletesRange(batch) : request.Success.Any(DeletesRange) || request.Failure.Any(DeletesRange);

    /// <summary>Whether all ranges of a read-only txn are serializable.</summary>
    public static bool IsSerializable(TxnRequest request) =>
        request.Success.Concat(request.Failure).All(static op => op.RequestRange.Serializable);

    /// <summary>The first key that a read-only txn names.</summary>
    public static ByteString FirstKey(TxnRequest request)
    {
        if (request.Compare.Count > 0)
        {
            return request.Compare[0].Key;
        }

        var first = request.Success.FirstOrDefault() ?? request.Failure.FirstOrDefault();
        return first?.RequestRange.Key ?? KeyRange.All.Start;
    }

    private static bool DeletesRange(WriteBatch batch)
    {
        foreach (var operation in batch.Operations)
        {
            if (operation is DeleteRangeRequest { RangeEnd.IsEmpty: false })
            {
                return true;
            }
        }

        return false;
    }

    private static bool DeletesRange(RequestOp op) =>
        op.RequestDeleteRange is { RangeEnd.IsEmpty: false } || (op.RequestTxn is { } nested && DeletesRange(nested));

    private static bool Reads(RequestOp op) => op.RequestCase switch
    {
        RequestOp.RequestOneofCase.RequestRange => true,
        RequestOp.RequestOneofCase.RequestDeleteRange => op.RequestDeleteRange.PrevKv,
        RequestOp.RequestOneofCase.RequestTxn => Reads(op.RequestTxn),
        _ => false,
    };
}
