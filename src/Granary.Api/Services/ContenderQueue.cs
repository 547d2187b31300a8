using System.Globalization;
using System.Text;
using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Api.Routing;
using Granary.Grains.Tracing;
using Granary.Mvcc.Auth;
using Granary.Protos;

namespace Granary.Api.Services;

/// <summary>
/// The queue that locks and elections share. Each contender has its own key under a name, and its turn comes when no older key remains. It watches only
/// its immediate predecessor, so that a release wakes one contender.
/// </summary>
internal sealed class ContenderQueue(
    Keyspace keyspace, KvService kv, Watches watches, GrainRouter router, LeaderCalls calls, LeaseService leaseService,
    RequestDeadlines deadlines)
{
    private const long OwnLeaseSeconds = 60;

    /// <summary>The lease to use: the given one, renewed once as a session does when it starts, or a new one that is never renewed.</summary>
    public async Task<long> Lease(long given, Caller caller, RequestDeadline deadline)
    {
        if (given == 0)
        {
            return (await leaseService.Grant(new LeaseGrantRequest { TTL = OwnLeaseSeconds }, caller, deadline)).ID;
        }

        await calls.Call(leader => router.Lease(leader, given).KeepAlive([given], caller, deadline.Token), deadline);
        return given;
    }

    public static ByteString Prefix(ByteString name) => Join(name.Span, "/"u8);

    /// <summary>A contender's key: the name, a slash, and the lease in hexadecimal.</summary>
    public static ByteString Key(ByteString name, long lease) => Join(Prefix(name).Span, Encoding.ASCII.GetBytes(
        lease < 0 ? "-" + ((ulong)-lease).ToString("x", CultureInfo.InvariantCulture) : lease.ToString("x", CultureInfo.InvariantCulture)));

    /// <summary>Puts the key unless it exists. The response has two results: the put or the existing key, and the oldest key under the name.</summary>
    public Task<TxnResponse> Enter(ByteString name, ByteString key, ByteString value, long lease, Caller caller, CancellationToken cancellationToken)
    {
        var oldest = new RequestOp { RequestRange = Oldest(name) };
        cancellationToken.ThrowIfCancellationRequested();

        var txn = new TxnRequest
        {
            Compare = { IsCreatedAt(key, 0) },
            Success = { new RequestOp { RequestPut = new PutRequest { Key = key, Value = value, Lease = lease } }, oldest },
            Failure = { new RequestOp { RequestRange = new RangeRequest { Key = key } }, oldest },
        };

        // A canceled write may still commit, and the caller would not know to remove its key. That key would block every later waiter for
        // as long as the client renews the lease, so the client cannot cancel the txn.
        return deadlines.Run(deadline => kv.Txn(txn, caller, deadline), CancellationToken.None);
    }

    /// <summary>
    /// Whether <see cref="Enter"/> found no older key. Such a key stays even if its call was canceled meanwhile: a retry with the same
    /// lease may already have acquired the lock.
    /// </summary>
    public static bool IsFirst(TxnResponse entered, long createRevision) =>
        entered.Responses[1].ResponseRange.Kvs is [var oldest, ..] && oldest.CreateRevision == createRevision;

    public static RangeRequest Oldest(ByteString name) => new()
    {
        Key = Prefix(name),
        RangeEnd = EndOf(Prefix(name)),
        SortTarget = RangeRequest.Types.SortTarget.Create,
        SortOrder = RangeRequest.Types.SortOrder.Ascend,
        Limit = 1,
    };

    public static Compare IsCreatedAt(ByteString key, long revision) => new()
    {
        Key = key,
        Target = Compare.Types.CompareTarget.Create,
        Result = Compare.Types.CompareResult.Equal,
        CreateRevision = revision,
    };

    /// <summary>The end of a prefix that ends in a slash.</summary>
    public static ByteString EndOf(ByteString prefix) => Join(prefix.Span[..^1], "0"u8);

    /// <summary>Waits until no key below the name is older than <paramref name="createRevision"/>.</summary>
    public async Task ForTurn(ByteString name, long createRevision, Func<Caller> findCaller, CancellationToken cancellationToken)
    {
        using var span = GrainTrace.StartWait("wait for turn");
        while (true)
        {
            // An auth token may expire while its client waits.
            var caller = findCaller();
            var predecessor = new RangeRequest
            {
                Key = Prefix(name),
                RangeEnd = EndOf(Prefix(name)),
                SortTarget = RangeRequest.Types.SortTarget.Create,
                SortOrder = RangeRequest.Types.SortOrder.Descend,
                MaxCreateRevision = createRevision - 1,
                KeysOnly = true,
                Limit = 1,
            };
            var before = await deadlines.Run(deadline => keyspace.Range(predecessor, caller, deadline), cancellationToken);
            if (before.Kvs.Count == 0)
            {
                return;
            }

            await ForDeletion(before.Kvs[0].Key, before.Header.Revision + 1, caller, cancellationToken);
        }
    }

    private static ByteString Join(ReadOnlySpan<byte> first, ReadOnlySpan<byte> second) => ByteString.CopyFrom([.. first, .. second]);

    private async Task ForDeletion(ByteString key, long revision, Caller caller, CancellationToken cancellationToken)
    {
        await using var watch = await watches.Watch(
            new WatchCreateRequest
            {
                Key = key,
                StartRevision = revision,
                Filters = { WatchCreateRequest.Types.FilterType.Noput },
            },
            caller);

        // Whether the watch is compacted, delivers the deletion or is denied, the caller checks again.
        await watch.Next(cancellationToken);
    }
}
