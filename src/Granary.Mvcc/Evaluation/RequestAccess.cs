using Google.Protobuf;
using Google.Protobuf.Collections;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Protos;

namespace Granary.Mvcc.Evaluation;

/// <summary>The permissions that each request needs. A request is rejected entirely unless all its parts are allowed.</summary>
public static class RequestAccess
{
    /// <summary>Returns the error for a caller that may not make this key-value or lease request, or null.</summary>
    /// <param name="view">The state on which the request is evaluated.</param>
    /// <param name="caller">The caller that makes the request.</param>
    /// <param name="request">A request of the KV or Lease service.</param>
    /// <param name="onLeaseRead">Called for each lease whose attached keys the result depends on.</param>
    public static EtcdError? Check(IKeyspaceView view, Caller caller, IMessage request, Action<long>? onLeaseRead = null)
    {
        if (request is LeaseGrantRequest)
        {
            return AccessRules.CheckUser(view.Auth, caller);
        }

        var access = Access.Of(view.Auth, caller);
        return access.IsFree ? null
            : access.IsOutdated && request is TxnRequest ? EtcdError.AuthOldRevision
            : new Walk(view, access, onLeaseRead).Check(request)
                ?? (request is LeaseRevokeRequest ? AccessRules.CheckUser(view.Auth, caller) : null);
    }

    private readonly struct Walk(IKeyspaceView view, Access access, Action<long>? onLeaseRead)
    {
        public EtcdError? Check(IMessage request) => request switch
        {
            RangeRequest range => access.Read(range.Key, range.RangeEnd),
            PutRequest put => Check(put),
            DeleteRangeRequest delete =>
                access.Write(delete.Key, delete.RangeEnd) ?? (delete.PrevKv ? access.Read(delete.Key, delete.RangeEnd) : null),
            TxnRequest txn => Check(txn.AsEtcd),
            LeaseRevokeRequest revoke => CheckLease(revoke.ID),
            _ => throw new ArgumentException($"{request.Descriptor.Name} requires no key permissions.", nameof(request)),
        };

        private EtcdError? Check(PutRequest put) =>
            access.Write(put.Key, ByteString.Empty)
            ?? (put.PrevKv ? access.Read(put.Key, ByteString.Empty) : null)
            ?? (put.Lease != 0 ? CheckLease(put.Lease) : null);

        private EtcdError? Check(TxnRequest txn)
        {
            foreach (var compare in txn.Compare)
            {
                if (access.Read(compare.Key, compare.RangeEnd) is { } error)
                {
                    return error;
                }
            }

            return Check(txn.Success) ?? Check(txn.Failure);
        }

        private EtcdError? Check(RepeatedField<RequestOp> branch)
        {
            foreach (var op in branch)
            {
                var error = op.RequestCase switch
                {
                    RequestOp.RequestOneofCase.RequestRange => Check(op.RequestRange),
                    RequestOp.RequestOneofCase.RequestPut => Check(op.RequestPut),
                    RequestOp.RequestOneofCase.RequestDeleteRange => Check(op.RequestDeleteRange),
                    RequestOp.RequestOneofCase.RequestTxn => Check(op.RequestTxn),
                    _ => null,
                };
                if (error is not null)
                {
                    return error;
                }
            }

            return null;
        }

        private EtcdError? CheckLease(long lease)
        {
            onLeaseRead?.Invoke(lease);
            return access.WriteAttached(view, lease);
        }
    }
}
