using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Google.Protobuf;
using Granary.Nemesis.Tests.Histories;
using Granary.Protos.Concurrency;
using Grpc.Core;
using LockService = Granary.Protos.Concurrency.Lock;

namespace Granary.Nemesis.Tests.Load;

/// <summary>Sends the operations of a history as API calls.</summary>
internal sealed class Requests(Logins logins)
{
    /// <summary>For locks, which wait for other clients, and for logins, for which other clients wait.</summary>
    public static readonly TimeSpan ShortDeadline = TimeSpan.FromSeconds(2);

    // Longer than the bound of a call at a member with the longest pause.
    private static readonly TimeSpan Deadline = Bounds.Call + TimeSpan.FromSeconds(35);

    // Leases for which a grant was already requested. Later operations renew them.
    private readonly ConcurrentDictionary<long, byte> _granted = new();

    private static ByteString Zero { get; } = ByteString.CopyFrom(0);

    /// <exception cref="RpcException">There was no response. The operation may or may not have taken effect.</exception>
    public async Task<Answer> Send(MemberConnection member, Caller caller, Operation operation)
    {
        var user = operation.RestrictedUser ?? Logins.Root;
        var token = logins.Of(user);
        var options = OptionsOf(caller, token).WithDeadline(DateTime.UtcNow + (operation is Operation.Lock ? ShortDeadline : Deadline));
        try
        {
            var plain = caller.Protocol == Protocol.PlainKeys ? PlainKeyRequests.TrySend(member.Http, operation, options) : null;
            return await (plain ?? Send(member.InvokerOf(caller.Protocol), operation, options));
        }
        catch (RpcException exception) when (exception.StatusCode == StatusCode.PermissionDenied && user != Logins.Root)
        {
            return new Answer(0, HasSucceeded: false, []);
        }
        catch (RpcException exception) when (exception.Status.Detail.EndsWith("revision has been compacted", StringComparison.Ordinal)
            && operation is Operation.Read { Revision: not null } or Operation.Compact)
        {
            return new Answer(0, HasSucceeded: false, []);
        }
        catch (RpcException exception) when (Failure.IsOfToken(exception.Status))
        {
            // If the login fails, the next call repeats it.
            await logins.Renew(member.Channel, user, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }
    }

    /// <summary>The responses of a watch of one key, or of all if it is null. The last one may report a compaction.</summary>
    /// <exception cref="RpcException">The watch has ended for any other reason.</exception>
    public async IAsyncEnumerable<WatchResponse> Watch(
        MemberConnection member, Caller caller, string? key, long start, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var token = logins.Of(Logins.Root);
        var create = key is null ? new WatchCreateRequest { Key = Zero, RangeEnd = Zero, PrevKv = true } : new() { Key = Bytes(key) };
        create.StartRevision = start;
        var client = new Watch.WatchClient(member.InvokerOf(caller.Protocol));
        using var watch = client.Watch(OptionsOf(caller, token).WithCancellationToken(cancellationToken));
        await Write(watch.RequestStream, new WatchRequest { CreateRequest = create });
        while (await watch.ResponseStream.MoveNext(cancellationToken))
        {
            var response = watch.ResponseStream.Current;
            if (response is { Canceled: true, CompactRevision: 0 })
            {
                var status = new Status(StatusCode.Aborted, response.CancelReason);
                var login = Failure.IsOfToken(status) ? logins.Renew(member.Channel, Logins.Root, token) : Task.CompletedTask;
                await login.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                throw new RpcException(status);
            }

            yield return response;
        }

        throw new RpcException(new Status(StatusCode.Unavailable, "the stream has ended without an error"));
    }

    public static Change ChangeOf(Event one)
    {
        var key = one.Kv.Key.ToStringUtf8();
        var value = one.Type == Event.Types.EventType.Delete ? null : Payload.Decode(key, one.Kv.Value.Span);
        return new Change(one.Kv.ModRevision, key, value, one.PrevKv is null ? null : Payload.Decode(key, one.PrevKv.Value.Span));
    }

    private static CallOptions OptionsOf(Caller caller, Metadata token) =>
        new(caller.RequiresLeader ? [.. token, new Metadata.Entry("hasleader", "true")] : token);

    private static Answer AnswerOf(ResponseHeader header, bool hasSucceeded = true, IEnumerable<KeyValue>? found = null) =>
        new(header.Revision, hasSucceeded, Pairs(found ?? [])) { Term = header.RaftTerm };

    private static Pair[] Pairs(params IEnumerable<KeyValue?> keyValues) =>
    [
        .. from one in keyValues.OfType<KeyValue>()
           let key = one.Key.ToStringUtf8()
           select new Pair(key, Payload.Decode(key, one.Value.Span), one.ModRevision),
    ];

    private static PutRequest Put(string key, Operation.Write write) =>
        new() { Key = Bytes(key), Value = Payload.Encode(key, write.Value), Lease = write.Lease, PrevKv = true };

    private static async Task<Answer> SendWrite(KV.KVClient kv, Operation.Write write, CallOptions options)
    {
        if (write is { Keys.Count: 1, IfModRevision: null, Lease: 0, ReadsVersion: false })
        {
            var put = await kv.PutAsync(Put(write.Keys[0], write), options);
            return AnswerOf(put.Header) with { Previous = Pairs(put.PrevKv) };
        }

        var (txn, first) = (new TxnRequest(), Bytes(write.Keys[0]));
        txn.Success.AddRange(write.Keys.Select(key => new RequestOp { RequestPut = Put(key, write) }));
        txn.Success.AddRange(write.ReadsVersion ? [new RequestOp { RequestRange = new RangeRequest { Key = first } }] : []);
        if (write.IfModRevision is { } revision)
        {
            txn.Compare.Add(new Compare { Key = first, Target = Compare.Types.CompareTarget.Mod, ModRevision = revision });
        }

        // Half of the others go as a batch, which a member of the last release passes over.
        var isBatch = !write.ReadsVersion && write.Value.Sum(static character => character) % 2 == 0;
        if (isBatch && await kv.TxnAsync(BatchOf(txn), options) is { Outcomes: [var outcome] } batched)
        {
            return AnswerOf(batched.Header, outcome == 1);
        }

        var done = await kv.TxnAsync(txn, options);
        return AnswerOf(done.Header, done.Succeeded) with
        {
            Previous = Pairs(done.Responses.Select(static response => response.ResponsePut?.PrevKv)),
            Version = write.ReadsVersion ? done.Responses[^1].ResponseRange.Kvs[0].Version : 0,
        };
    }

    private static TxnRequest BatchOf(TxnRequest txn)
    {
        var batch = new BatchWriter(txn.CalculateSize());
        batch.Begin(txn.Compare.Count, txn.Success.Count);
        txn.Compare.ToList().ForEach(batch.Add);
        txn.Success.ToList().ForEach(batch.Add);
        return batch.ToRequest();
    }

    // If the stream ends while its first request is in flight, the write fails with an arbitrary error. The next read has the real one.
    private static ConfiguredTaskAwaitable Write<T>(IClientStreamWriter<T> requests, T request) =>
        requests.WriteAsync(request).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    private async Task<Answer> Send(CallInvoker invoker, Operation operation, CallOptions options)
    {
        var (kv, leases) = (new KV.KVClient(invoker), new Lease.LeaseClient(invoker));
        switch (operation)
        {
            case Operation.Permit { IsPermitted: true } permit:
                var grant = new AuthUserGrantRoleRequest { User = permit.User, Role = Logins.Role };
                return AnswerOf((await new Auth.AuthClient(invoker).UserGrantRoleAsync(grant, options)).Header);
            case Operation.Permit permit:
                var revocation = new AuthUserRevokeRoleRequest { Name = permit.User, Role = Logins.Role };
                return AnswerOf((await new Auth.AuthClient(invoker).UserRevokeRoleAsync(revocation, options)).Header);
            case Operation.Write write:
                return await SendWrite(kv, write, options);
            case Operation.Delete delete:
                var deletion = new DeleteRangeRequest { Key = Bytes(delete.Key), RangeEnd = Bytes(delete.End ?? ""), PrevKv = true };
                var deleted = await kv.DeleteRangeAsync(deletion, options);
                return AnswerOf(deleted.Header, deleted.Deleted > 0) with { Previous = Pairs(deleted.PrevKvs) };
            case Operation.Read read:
                var range = new RangeRequest { Serializable = read.IsSerializable, Revision = read.Revision ?? 0 };
                (range.Key, range.RangeEnd) = read.Key is null ? (Zero, Zero) : (Bytes(read.Key), Bytes(read.End ?? ""));
                var found = await kv.RangeAsync(range, options);
                return AnswerOf(found.Header, found: found.Kvs);
            case Operation.Compact compact:
                return AnswerOf((await kv.CompactAsync(new CompactionRequest { Revision = compact.Revision }, options)).Header);
            case Operation.Lock wanted:
                var request = new LockRequest { Name = Bytes(wanted.Name), Lease = wanted.Lease };
                return AnswerOf((await new LockService.LockClient(invoker).LockAsync(request, options)).Header);
            case Operation.Unlock unlock:
                var release = new UnlockRequest { Key = Bytes(unlock.Held.Key) };
                return AnswerOf((await new LockService.LockClient(invoker).UnlockAsync(release, options)).Header);
            case Operation.Revoke revoke:
                return AnswerOf((await leases.LeaseRevokeAsync(new LeaseRevokeRequest { ID = revoke.Lease }, options)).Header);
            case Operation.Renew renew when _granted.TryAdd(renew.Lease, 0):
                var lease = new LeaseGrantRequest { ID = renew.Lease, TTL = (long)renew.Ttl.TotalSeconds };
                return AnswerOf((await leases.LeaseGrantAsync(lease, options)).Header);
            case Operation.Renew renew:
                using (var renewal = leases.LeaseKeepAlive(options))
                {
                    await Write(renewal.RequestStream, new LeaseKeepAliveRequest { ID = renew.Lease });
                    return await renewal.ResponseStream.MoveNext(CancellationToken.None)
                        ? AnswerOf(renewal.ResponseStream.Current.Header, renewal.ResponseStream.Current.TTL > 0)
                        : throw new RpcException(new Status(StatusCode.Unavailable, "the stream has ended without an error"));
                }

            default:
                throw new ArgumentOutOfRangeException(nameof(operation));
        }
    }
}
