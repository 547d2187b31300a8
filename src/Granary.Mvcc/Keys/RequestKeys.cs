using Google.Protobuf;
using Google.Protobuf.Collections;
using Granary.Protos;

namespace Granary.Mvcc.Keys;

/// <summary>Lists the keys that a KV request may read or write, in every branch.</summary>
public static class RequestKeys
{
    /// <summary>Calls <paramref name="visit"/> with each key range and whether it is written. Other kinds of request have none.</summary>
    public static void Visit<TState>(IMessage? request, TState state, Action<TState, KeyRange, bool> visit)
    {
        switch (request)
        {
            case PutRequest put:
                visit(state, new KeyRange(put.Key, ByteString.Empty), true);
                break;
            case RangeRequest range:
                visit(state, new KeyRange(range.Key, range.RangeEnd), false);
                break;
            case DeleteRangeRequest delete:
                visit(state, new KeyRange(delete.Key, delete.RangeEnd), true);
                break;
            case TxnRequest { Batch: { } batch }:
                foreach (var condition in batch.Conditions)
                {
                    visit(state, new KeyRange(condition.Key, condition.RangeEnd), false);
                }

                foreach (var operation in batch.Operations)
                {
                    Visit(operation, state, visit);
                }

                break;
            case TxnRequest txn:
                for (var i = 0; i < txn.Compare.Count; i++)
                {
                    visit(state, new KeyRange(txn.Compare[i].Key, txn.Compare[i].RangeEnd), false);
                }

                Visit(txn.Success, state, visit);
                Visit(txn.Failure, state, visit);
                break;
        }
    }

    /// <summary>The key ranges of a request, and whether each is written.</summary>
    public static List<(KeyRange Keys, bool IsWrite)> Of(IMessage? request)
    {
        var count = request is TxnRequest { Batch: { } batch } ? batch.Conditions.Length + batch.Operations.Length : 0;
        var all = new List<(KeyRange, bool)>(count);
        Visit(request, all, static (all, keys, isWrite) => all.Add((keys, isWrite)));
        return all;
    }

    private static void Visit<TState>(RepeatedField<RequestOp> branch, TState state, Action<TState, KeyRange, bool> visit)
    {
        for (var i = 0; i < branch.Count; i++)
        {
            var op = branch[i];
            Visit(op.RequestPut ?? op.RequestRange ?? op.RequestDeleteRange ?? (IMessage?)op.RequestTxn, state, visit);
        }
    }
}
