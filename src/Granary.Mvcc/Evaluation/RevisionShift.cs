using Google.Protobuf;
using Granary.Protos;

namespace Granary.Mvcc.Evaluation;

/// <summary>Shifts the revisions that a batch assumed by a fixed distance. Each message is shifted once.</summary>
internal sealed class RevisionShift(long committed, long distance)
{
    // Effects and responses share key-values, which must not be shifted twice.
    private readonly HashSet<object> _moved = new(ReferenceEqualityComparer.Instance);

    public void Move(KeyValue? keyValue)
    {
        if (keyValue is null || !_moved.Add(keyValue))
        {
            return;
        }

        keyValue.ModRevision = Moved(keyValue.ModRevision);
        keyValue.CreateRevision = Moved(keyValue.CreateRevision);
    }

    public void Move(in Effect effect)
    {
        // A deletion's key-value is never shared.
        if (effect.IsDelete)
        {
            effect.KeyValue.ModRevision += distance;
        }
        else
        {
            Move(effect.KeyValue);
        }
    }

    public IReadOnlyList<Effect> Moved(IReadOnlyList<Effect> effects)
    {
        var moved = new Effect[effects.Count];
        for (var i = 0; i < moved.Length; i++)
        {
            moved[i] = effects[i] with { PreviousModRevision = Moved(effects[i].PreviousModRevision) };
        }

        return moved;
    }

    public void Move(IMessage response)
    {
        switch (response)
        {
            case RangeResponse range:
                Move(range.Header);
                MoveAll(range.Kvs);
                break;
            case PutResponse put:
                Move(put.Header);
                Move(put.PrevKv);
                break;
            case DeleteRangeResponse delete:
                Move(delete.Header);
                MoveAll(delete.PrevKvs);
                break;
            case TxnResponse txn:
                Move(txn.Header);
                foreach (var op in txn.Responses)
                {
                    Move(op);
                }

                break;
            case LeaseGrantResponse grant:
                Move(grant.Header);
                break;
            case LeaseRevokeResponse revoke:
                Move(revoke.Header);
                break;
            default:
                throw new ArgumentException($"{response.Descriptor.Name} is not a write response.", nameof(response));
        }
    }

    private void Move(ResponseOp op)
    {
        switch (op.ResponseCase)
        {
            case ResponseOp.ResponseOneofCase.ResponseRange:
                Move(op.ResponseRange);
                break;
            case ResponseOp.ResponseOneofCase.ResponsePut:
                Move(op.ResponsePut);
                break;
            case ResponseOp.ResponseOneofCase.ResponseDeleteRange:
                Move(op.ResponseDeleteRange);
                break;
            case ResponseOp.ResponseOneofCase.ResponseTxn:
                Move(op.ResponseTxn);
                break;
        }
    }

    // A header always holds the current revision, so it is shifted even if that precedes the batch. A nested txn's header stays empty.
    private void Move(ResponseHeader header)
    {
        if (header.Revision != 0)
        {
            header.Revision += distance;
        }
    }

    private void MoveAll(IEnumerable<KeyValue> keyValues)
    {
        foreach (var keyValue in keyValues)
        {
            Move(keyValue);
        }
    }

    private long Moved(long revision) => revision > committed ? revision + distance : revision;
}
