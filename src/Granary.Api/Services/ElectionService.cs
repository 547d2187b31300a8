using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Api.Identity;
using Granary.Api.Metrics;
using Granary.Api.Routing;
using Granary.Mvcc.Auth;
using Granary.Protos;
using Granary.Protos.Concurrency;
using Grpc.Core;

namespace Granary.Api.Services;

/// <summary>The Election service. The leader is the owner of the oldest key under the election's name, and that key's value is its proclamation.</summary>
internal sealed class ElectionService(
    Callers callers, Keyspace keyspace, KvService kv, Watches watches, ContenderQueue contenders, LongRunningCalls longRunning,
    RequestDeadlines deadlines)
{
    private const string NoLeaderField = "\"leader\" field must be provided";

    public async Task<CampaignResponse> Campaign(CampaignRequest request, CallContext call)
    {
        using var ended = longRunning.Begin(call);
        var cancellationToken = ended.Token;
        var caller = callers.Of(call);
        var lease = await deadlines.Run(deadline => contenders.Lease(request.Lease, caller, deadline), cancellationToken);
        var key = ContenderQueue.Key(request.Name, lease);
        var entered = await contenders.Enter(request.Name, key, request.Value, lease, caller, cancellationToken);
        var existing = entered.Succeeded ? null : entered.Responses[0].ResponseRange.Kvs[0];
        var createRevision = existing?.CreateRevision ?? entered.Header.Revision;
        var hasEntered = false;
        try
        {
            if (existing is not null && !existing.Value.Equals(request.Value))
            {
                await deadlines.Run(deadline => Put(key, createRevision, request.Value, lease, caller, deadline), cancellationToken);
            }

            hasEntered = true;
            if (!ContenderQueue.IsFirst(entered, createRevision))
            {
                await contenders.ForTurn(request.Name, createRevision, () => callers.Of(call), cancellationToken);
            }
        }
        catch when (!hasEntered || cancellationToken.IsCancellationRequested)
        {
            // Other failures keep the key: a client whose auth token has expired, for example, can campaign again without losing its position.
            await deadlines.Run(deadline => Resign(key, createRevision, caller, deadline), CancellationToken.None);
            throw;
        }

        return new CampaignResponse
        {
            Header = entered.Header,
            Leader = new LeaderKey { Name = request.Name, Key = key, Rev = createRevision, Lease = lease },
        };
    }

    public async Task<ProclaimResponse> Proclaim(ProclaimRequest request, CallContext call)
    {
        var leader = request.Leader ?? throw CallErrors.Of(StatusCode.Unknown, NoLeaderField);
        var caller = callers.Of(call);
        var lease = await contenders.Lease(leader.Lease, caller, call.Deadline);
        return new ProclaimResponse { Header = await Put(leader.Key, leader.Rev, request.Value, lease, caller, call.Deadline) };
    }

    public async Task<LeaderResponse> Leader(LeaderRequest request, CallContext call)
    {
        var oldest = await keyspace.Range(ContenderQueue.Oldest(request.Name), callers.Of(call), call.Deadline);
        return oldest.Kvs.Count > 0
            ? new LeaderResponse { Header = oldest.Header, Kv = oldest.Kvs[0] }
            : throw CallErrors.Of(StatusCode.Unknown, "election: no leader");
    }

    public async Task Observe(LeaderRequest request, IResponseStream<LeaderResponse> responses, CallContext call)
    {
        using var ended = longRunning.Begin(call);
        while (true)
        {
            await ObserveOne(request.Name, callers.Of(call), responses, ended.Token);
        }
    }

    public async Task<ResignResponse> Resign(ResignRequest request, CallContext call)
    {
        var leader = request.Leader ?? throw CallErrors.Of(StatusCode.Unknown, NoLeaderField);
        return new ResignResponse { Header = await Resign(leader.Key, leader.Rev, callers.Of(call), call.Deadline) };
    }

    private async Task<ResponseHeader> Put(
        ByteString key, long createRevision, ByteString value, long lease, Caller caller, RequestDeadline deadline)
    {
        var put = await kv.Txn(
            new TxnRequest
            {
                Compare = { ContenderQueue.IsCreatedAt(key, createRevision) },
                Success = { new RequestOp { RequestPut = new PutRequest { Key = key, Value = value, Lease = lease } } },
            },
            caller,
            deadline);
        return put.Succeeded ? put.Header : throw CallErrors.Of(StatusCode.Unknown, "election: not leader");
    }

    private async Task<ResponseHeader> Resign(ByteString key, long createRevision, Caller caller, RequestDeadline deadline)
    {
        var deleted = await kv.Txn(
            new TxnRequest
            {
                Compare = { ContenderQueue.IsCreatedAt(key, createRevision) },
                Success = { new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = key } } },
            },
            caller,
            deadline);
        return deleted.Header;
    }

    /// <summary>Waits for a leader, and reports its proclamations until its key is deleted.</summary>
    private async Task ObserveOne(ByteString name, Caller caller, IResponseStream<LeaderResponse> responses, CancellationToken cancellationToken)
    {
        var oldest = await deadlines.Run(deadline => keyspace.Range(ContenderQueue.Oldest(name), caller, deadline), cancellationToken);
        var leader = oldest.Kvs.Count > 0
            ? new LeaderResponse { Header = oldest.Header, Kv = oldest.Kvs[0] }
            : await First(name, oldest.Header, caller, cancellationToken);
        if (leader is null)
        {
            return;
        }

        await responses.Write(leader, flush: true, cancellationToken);
        await using var watch = await watches.Watch(new WatchCreateRequest { Key = leader.Kv.Key, StartRevision = leader.Header.Revision + 1 }, caller);
        while (await watch.Next(cancellationToken) is { } changes)
        {
            foreach (var change in changes.Events)
            {
                if (change.Type == Event.Types.EventType.Delete)
                {
                    return;
                }

                await responses.Write(new LeaderResponse { Header = At(leader.Header, changes.Header.Revision), Kv = change.Kv }, flush: true, cancellationToken);
            }
        }
    }

    private async Task<LeaderResponse?> First(ByteString name, ResponseHeader read, Caller caller, CancellationToken cancellationToken)
    {
        await using var watch = await watches.Watch(
            new WatchCreateRequest
            {
                Key = ContenderQueue.Prefix(name),
                RangeEnd = ContenderQueue.EndOf(ContenderQueue.Prefix(name)),
                StartRevision = read.Revision + 1,
                Filters = { WatchCreateRequest.Types.FilterType.Nodelete },
            },
            caller);
        return await watch.Next(cancellationToken) is { } changes
            ? new LeaderResponse { Header = At(read, changes.Events[0].Kv.ModRevision), Kv = changes.Events[0].Kv }
            : null;
    }

    private static ResponseHeader At(ResponseHeader header, long revision) => new(header) { Revision = revision };
}
