using Google.Protobuf;
using Google.Protobuf.Collections;
using Granary.Mvcc.Errors;
using Granary.Protos;

namespace Granary.Mvcc.Evaluation;

/// <summary>The writes that an alarm allows: under NOSPACE only those that need no additional space, under CORRUPT none.</summary>
public static class AlarmRules
{
    /// <summary>Returns the error with which a write is rejected, or null.</summary>
    public static EtcdError? Check(IMessage request, IKeyspaceView view) =>
        view.HasAlarm(AlarmType.Corrupt) ? EtcdError.Corrupt
        : view.HasAlarm(AlarmType.Nospace) && TakesSpace(request) ? EtcdError.NoSpace
        : null;

    /// <summary>Whether a write may grow the store. A txn may if any of its branches may, including one that is not taken.</summary>
    public static bool TakesSpace(IMessage request) =>
        request is PutRequest or LeaseGrantRequest
        || (request is TxnRequest { AsEtcd: var txn } && (Puts(txn.Success) || Puts(txn.Failure)));

    private static bool Puts(RepeatedField<RequestOp> branch)
    {
        foreach (var op in branch)
        {
            if (op.RequestCase == RequestOp.RequestOneofCase.RequestPut
                || (op.RequestCase == RequestOp.RequestOneofCase.RequestTxn && TakesSpace(op.RequestTxn)))
            {
                return true;
            }
        }

        return false;
    }
}
