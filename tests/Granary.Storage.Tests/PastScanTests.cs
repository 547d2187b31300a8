using CsCheck;
using Google.Protobuf;
using Granary.Model;
using Granary.Mvcc.Evaluation;
using Granary.Protos;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Views;
using Granary.Storage.Stores.Memory;

namespace Granary.Storage.Tests;

/// <summary>A scan of a past revision returns what was current then, whether or not the deletions since are in memory.</summary>
public sealed class PastScanTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    // A size of 0 stands for a deletion. The large versions go to history, and the small ones stay in chains.
    [Fact]
    public void Every_revision_reads_the_same_from_an_old_view_and_after_a_restart() =>
        Gen.Select(Gen.Int[0, 5], Gen.Int[0, 7].Select(static size => size == 7 ? 2000 : size)).Array[2, 150].Seeded().Sample(
            changes =>
            {
                using var replica = new Replica(new MemoryStore());
                var (log, expected) = (new AppliedLog(replica), new Dictionary<long, RangeResponse>());
                Array.ForEach(changes[..(changes.Length / 2)], Apply);
                using var old = replica.View();
                Array.ForEach(changes[(changes.Length / 2)..], Apply);
                using var restarted = new Replica(replica.Store);
                using ReplicaView current = replica.View(), withoutDeletions = restarted.View();
                foreach (var view in (ReplicaView[])[old, current, withoutDeletions])
                {
                    Assert.All(expected.Keys.Where(at => at <= view.Revision), at => Assert.Equal(expected[at].Kvs, Read(view, at).Kvs));
                }

                void Apply((int Key, int Bytes) change)
                {
                    log.Write(new TxnRequest { Success = { Change(change.Key, change.Bytes) } }, Cancellation);
                    using var view = replica.View();
                    expected[view.Revision] = Read(view, revision: 0);
                }
            },
            iter: Tier.Count(quick: 50, full: 500));

    [Fact]
    public void Overwritten_keys_cost_no_scan_of_history()
    {
        using var replica = new Replica(new MemoryStore());
        var log = new AppliedLog(replica);
        for (var round = 0; round < 4; round++)
        {
            log.Write(new TxnRequest { Success = { Enumerable.Range(0, 100).Select(static key => Change(key, 2000)) } }, Cancellation);
        }

        using var view = replica.View();
        using var evaluation = new RangeEvaluation(All(revision: 3), view);
        Assert.True(evaluation.Step(maxEntries: 101));
        Assert.Equal(Enumerable.Repeat(3L, 100), evaluation.Response().Kvs.Select(static one => one.ModRevision));
    }

    [Theory]
    [InlineData(500, true)]
    [InlineData(100, false)]
    [InlineData(0, false)]
    public void A_large_page_is_recognized_from_its_first_values(int limit, bool isLarge)
    {
        using var replica = new Replica(new MemoryStore());
        new AppliedLog(replica)
            .Write(new TxnRequest { Success = { Enumerable.Range(0, 100).Select(key => Change(key, 4000)) } }, Cancellation);
        using var view = replica.View();
        using var evaluation = new RangeEvaluation(new RangeRequest(All(revision: 0)) { Limit = limit }, view);
        Assert.Equal((!isLarge, isLarge), (evaluation.Step(maxEntries: 256), evaluation.LargePageBytes > 0));
        Assert.True(!isLarge || evaluation.Step(maxEntries: 256));
        Assert.Equal(100, evaluation.Response().Kvs.Count);
    }

    private static RequestOp Change(int key, int bytes) => bytes == 0
        ? new() { RequestDeleteRange = new() { Key = ByteString.CopyFrom(1, (byte)key) } }
        : new() { RequestPut = new() { Key = ByteString.CopyFrom(1, (byte)key), Value = ByteString.CopyFrom(new byte[bytes]) } };

    private static RangeRequest All(long revision) =>
        new() { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0), Revision = revision };

    private static RangeResponse Read(ReplicaView view, long revision) => RangeEvaluation.Run(All(revision), view, Cancellation);
}
