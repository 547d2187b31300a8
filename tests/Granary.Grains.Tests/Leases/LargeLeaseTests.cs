using Google.Protobuf;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos;

namespace Granary.Grains.Tests.Leases;

/// <summary>No batch scans all keys of a very large lease, even while they are deleted but not yet removed from the store.</summary>
public sealed class LargeLeaseTests
{
    private const int Keys = 10_000;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public void A_revocation_right_after_a_deletion_of_its_keys_is_evaluated_in_the_background_and_deletes_nothing_twice()
    {
        using var store = new ReplicatedModel(listedDeletions: 100);
        store.Write(new LeaseGrantRequest { ID = 7, TTL = 100 });
        var txn = new TxnRequest();
        for (var i = 0; i < Keys; i++)
        {
            txn.Success.Add(new RequestOp { RequestPut = new PutRequest { Key = Key(i), Lease = 7 } });
        }

        store.Write(txn);
        store.Write(new DeleteRangeRequest { Key = Key(0), RangeEnd = Key(99_999) });
        Assert.True(store.Replica.HasBulkDeletions);

        using var view = store.Replica.View();
        Assert.Equal(0, view.CountAttached(7, Cancellation).Count);
        var revoke = new LeaseRevokeRequest { ID = 7 };
        Assert.Throws<BulkDeletionException>(() => new BatchEvaluation(view, evaluatesBulk: false).Revoke(revoke, Cancellation));
        var beside = new BatchEvaluation(view, evaluatesBulk: true);
        beside.Revoke(revoke, Cancellation);
        Assert.Empty(beside.Commits);
        Assert.Equal((7, 0), (Assert.Single(beside.LeaseChanges).Id, beside.LeaseChanges[0].TtlSeconds));
    }

    [Fact]
    public void The_deletion_of_the_keys_of_a_lease_names_their_range()
    {
        using var store = new ReplicatedModel(listedDeletions: 100);
        store.Write(new LeaseGrantRequest { ID = 7, TTL = 100 });
        for (var i = 0; i < 500; i++)
        {
            store.Write(new PutRequest { Key = Key(i), Lease = i is >= 50 and < 450 ? 7 : 0 });
        }

        using var view = store.Replica.View();
        var evaluation = new BatchEvaluation(view, evaluatesBulk: true, listedDeletions: 100);
        evaluation.Revoke(new LeaseRevokeRequest { ID = 7 }, Cancellation);
        var bulk = Assert.Single(Assert.Single(evaluation.Commits)).Bulk!;
        Assert.Equal((400, new KeyRange(Key(50), KeyRange.Successor(Key(449)))), (bulk.Count, bulk.Within));
    }

    private static ByteString Key(int number) => ByteString.CopyFromUtf8($"key/{number:D5}");
}
