using System.Diagnostics;
using CsCheck;
using Google.Protobuf;
using Granary.Model;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos;

namespace Granary.Mvcc.Tests;

/// <summary>Which txns put a key twice, or put and delete it.</summary>
public sealed class TxnKeyOverlapTests
{
    private const int MaxOps = 1_000_000;

    private static readonly Gen<RequestOp> Write = Gen.Frequency(
        (2, RandomRequests.Key.Select(key => new RequestOp { RequestPut = new PutRequest { Key = key } })),
        (1, RandomRequests.Delete.Select(delete => new RequestOp { RequestDeleteRange = delete })));

    [Fact]
    public void They_equal_those_of_a_comparison_of_all_pairs_of_writes() =>
        Txn(depth: 3).Where(txn => txn.Success.Count + txn.Failure.Count > 0).Seeded().Sample(
            txn => Assert.Equal(Puts(txn.Success) is null || Puts(txn.Failure) is null ? EtcdError.DuplicateKey : null, RequestChecks.Check(txn, MaxOps)),
            iter: 20_000);

    // A client can send this in one request, before it is authenticated.
    [Fact]
    public void Many_deletions_and_many_puts_are_checked_quickly()
    {
        var deletes = new TxnRequest();
        var puts = new TxnRequest();
        for (var i = 0; i < 100_000; i++)
        {
            var start = ByteString.CopyFrom(0xff, (byte)(i >> 16), (byte)(i >> 8), (byte)i);
            deletes.Success.Add(new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = start, RangeEnd = ByteString.CopyFrom(0xff, 0xff) } });
            puts.Success.Add(new RequestOp { RequestPut = new PutRequest { Key = ByteString.CopyFrom((byte)(i >> 16), (byte)(i >> 8), (byte)i) } });
        }

        // Each nesting level passes all its operations on to the next.
        for (var depth = 0; depth < 10; depth++)
        {
            deletes = new TxnRequest { Success = { new RequestOp { RequestTxn = deletes }, new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = ByteString.CopyFrom(0xfe, (byte)depth) } } } };
        }

        var begin = Stopwatch.GetTimestamp();
        Assert.Null(RequestChecks.Check(new TxnRequest { Success = { new RequestOp { RequestTxn = deletes }, new RequestOp { RequestTxn = puts } } }, MaxOps));
        Assert.True(Stopwatch.GetElapsedTime(begin) < TimeSpan.FromSeconds(60), $"it took {Stopwatch.GetElapsedTime(begin)}");
    }

    private static Gen<TxnRequest> Txn(int depth)
    {
        var op = depth == 0 ? Write : Gen.Frequency((3, Write), (1, Txn(depth - 1).Select(static txn => new RequestOp { RequestTxn = txn })));
        return Gen.Select(op.List[0, 3], op.List[0, 2], static (success, failure) => new TxnRequest { Success = { success }, Failure = { failure } });
    }

    /// <summary>
    /// The keys that a branch puts and deletes on any path through it; null if it puts a key twice, or puts and deletes it.
    /// </summary>
    private static (List<ByteString> Puts, List<KeyRange> Deletes)? Puts(IEnumerable<RequestOp> branch)
    {
        var puts = new List<ByteString>();
        var deletes = branch.Where(static op => op.RequestDeleteRange is not null)
            .Select(static op => new KeyRange(op.RequestDeleteRange.Key, op.RequestDeleteRange.RangeEnd)).Where(static keys => !keys.IsOpenEnded).ToList();
        foreach (var nested in branch.Select(static op => op.RequestTxn).OfType<TxnRequest>())
        {
            if (Puts(nested.Success) is not { } success || Puts(nested.Failure) is not { } failure
                || success.Puts.Concat(failure.Puts).Any(key => puts.Contains(key) || deletes.Any(keys => keys.Contains(key))))
            {
                return null;
            }

            puts = [.. puts, .. success.Puts, .. failure.Puts];
            deletes = [.. deletes, .. success.Deletes, .. failure.Deletes];
        }

        foreach (var put in branch.Select(static op => op.RequestPut).OfType<PutRequest>())
        {
            if (puts.Contains(put.Key) || deletes.Any(keys => keys.Contains(put.Key)))
            {
                return null;
            }

            puts.Add(put.Key);
        }

        return (puts, deletes);
    }
}
