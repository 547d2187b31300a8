using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Api.Identity;
using Granary.Api.Routing;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Protos;
using Granary.Protos.Concurrency;
using Grpc.Core;

namespace Granary.Api.Services;

/// <summary>The Lock service: a lock belongs to the oldest key below its name, for as long as that key's lease lives.</summary>
/// <remarks>The wait for a lock has no limit, so each request before and after it has a deadline of its own.</remarks>
internal sealed class LockService(
    Callers callers, Keyspace keyspace, KvService kv, ContenderQueue contenders, LongRunningCalls longRunning, RequestDeadlines deadlines)
{
    public async Task<LockResponse> Lock(LockRequest request, CallContext call)
    {
        using var ended = longRunning.Begin(call);
        var cancellationToken = ended.Token;
        var caller = callers.Of(call);
        var lease = await deadlines.Run(deadline => contenders.Lease(request.Lease, caller, deadline), cancellationToken);
        var key = ContenderQueue.Key(request.Name, lease);

        // A client that supplies its own lease may already hold the lock.
        var isNew = request.Lease == 0;
        try
        {
            var entered = await contenders.Enter(request.Name, key, ByteString.Empty, lease, caller, cancellationToken);
            isNew = true;
            if (request.Lease == 0)
            {
                // No retry can share a lease that was granted for this call.
                cancellationToken.ThrowIfCancellationRequested();
            }

            return await Acquire(request.Name, key, entered, () => callers.Of(call), cancellationToken);
        }
        catch when (isNew)
        {
            // Remove the key, so that other clients do not wait for a caller that is gone. The removal has a deadline, as in etcd: much
            // later, it could delete the key of a retry that has acquired the lock with the same lease.
            var removal = new DeleteRangeRequest { Key = key };
            await deadlines.Run(deadline => keyspace.DeleteRange(removal, caller, deadline), CancellationToken.None);
            throw;
        }
    }

    public async Task<UnlockResponse> Unlock(UnlockRequest request, CallContext call)
    {
        var own = new DeleteRangeRequest { Key = request.Key };
        EtcdException.ThrowIf(RequestChecks.Check(own));
        var deleted = await kv.DeleteRange(own, callers.Of(call), call.Deadline);
        return new UnlockResponse { Header = deleted.Header };
    }

    private async Task<LockResponse> Acquire(ByteString name, ByteString key, TxnResponse entered, Func<Caller> findCaller, CancellationToken cancellationToken)
    {
        var createRevision = entered.Succeeded ? entered.Header.Revision : entered.Responses[0].ResponseRange.Kvs[0].CreateRevision;
        if (ContenderQueue.IsFirst(entered, createRevision))
        {
            return new LockResponse { Header = entered.Header, Key = key };
        }

        await contenders.ForTurn(name, createRevision, findCaller, cancellationToken);
        var ownKey = new RangeRequest { Key = key };
        var own = await deadlines.Run(deadline => keyspace.Range(ownKey, findCaller(), deadline), cancellationToken);
        return own.Kvs.Count > 0
            ? new LockResponse { Header = own.Header, Key = key }
            : throw CallErrors.Of(StatusCode.Unknown, "mutex: session is expired");
    }
}
