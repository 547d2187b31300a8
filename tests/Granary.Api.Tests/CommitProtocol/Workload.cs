using Google.Protobuf;
using Google.Protobuf.WellKnownTypes;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Replicas.Outcomes;

namespace Granary.Api.Tests.CommitProtocol;

/// <summary>Draws the clients' writes. They collide on two keys in each of two ranges, and their responses depend on history.</summary>
internal sealed class Workload(Scheduler scheduler)
{
    public static readonly RangeMap Ranges = RangeMap.SplitAt([ByteString.CopyFromUtf8("b")]);

    /// <summary>The keys of the first range, and then those of the second.</summary>
    public static readonly ByteString[] Keys = [.. new[] { "a1", "a2", "b1", "b2" }.Select(ByteString.CopyFromUtf8)];

    private static readonly ByteString[] Ends = [ByteString.CopyFromUtf8("b"), ByteString.CopyFromUtf8("c")];

    /// <summary>The response to a write that returns a log index.</summary>
    public static IMessage IndexResponse(long index) => new Int64Value { Value = index };

    /// <summary>Rebuilds a response as the API's services do.</summary>
    public static IMessage Rebuild(IMessage request, AppliedWrite applied) => request switch
    {
        PutRequest put => applied.Replay().Put(put),
        DeleteRangeRequest deletion => applied.Replay().DeleteRange(deletion, CancellationToken.None),
        TxnRequest txn => applied.Replay().Txn(txn, CancellationToken.None),
        CompactionRequest => new CompactionResponse { Header = applied.NewHeader() },
        _ => IndexResponse(applied.Index),
    };

    /// <param name="revision">The highest revision that is visible on any member.</param>
    public ClientCall Next(int id, SimulatedMember member, long revision)
    {
        var range = scheduler.Next(Ranges.Count);
        var key = Keys[(2 * range) + scheduler.Next(2)];
        var put = new PutRequest { Key = key, Value = ByteString.CopyFrom((byte)id), PrevKv = true };
        var read = new RangeRequest { Key = Keys[2 * range], RangeEnd = Ends[range] };
        var recent = Math.Max(1, revision - scheduler.Next(2));
        IMessage request;
        switch (scheduler.Next(16))
        {
            case 0 or 1 or 2:
                request = new CompactionRequest { Revision = revision };
                break;
            case 3 or 4:
                // Disarming an alarm always appends a record, and makes the batches that were evaluated before it conflict.
                request = new AlarmMember { MemberID = (ulong)id, Alarm = AlarmType.Nospace };
                break;
            case 5:
                request = new DeleteRangeRequest { Key = key, RangeEnd = Ends[range], PrevKv = true };
                break;
            case 6:
                // It is rejected if the key does not exist.
                request = new PutRequest { Key = key, IgnoreValue = true, PrevKv = true };
                break;
            case 7 or 8:
                request = PutIfOlder(put, read, recent + scheduler.Next(3));
                break;
            case 9 or 10:
                read.Revision = recent;
                request = new TxnRequest { Success = { new RequestOp { RequestPut = put }, new RequestOp { RequestRange = read } } };
                break;
            default:
                request = put;
                break;
        }

        return new ClientCall(id, member, request, Ranges.IdAt(range))
        {
            ReadRevision = read.Revision,
            StartedAt = scheduler.Now,
            StartRevision = revision,
        };
    }

    private static TxnRequest PutIfOlder(PutRequest put, RangeRequest read, long revision)
    {
        var isOlder = new Compare
        {
            Key = put.Key,
            Target = Compare.Types.CompareTarget.Mod,
            Result = Compare.Types.CompareResult.Less,
            ModRevision = revision,
        };
        return new TxnRequest
        {
            Compare = { isOlder },
            Success = { new RequestOp { RequestPut = put }, new RequestOp { RequestRange = read } },
            Failure = { new RequestOp { RequestRange = read } },
        };
    }
}
