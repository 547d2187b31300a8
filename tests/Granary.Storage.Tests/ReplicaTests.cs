using CsCheck;
using Google.Protobuf;
using Granary.Model;
using Granary.Mvcc.Evaluation;
using Granary.Protos;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Stores;

namespace Granary.Storage.Tests;

/// <summary>One suite for both stores: the replica returns the same as the model, at every readable revision.</summary>
public abstract partial class ReplicaTests(bool onDisk)
{
    private int Iterations => onDisk ? Tier.Count(quick: 12, full: 60) : Tier.Count(quick: 80, full: 400);

    /// <summary>
    /// The number of keys that a deletion may list individually; a larger one is applied incrementally. The values make that apply to all,
    /// some or none of the generated deletions.
    /// </summary>
    protected static Gen<int> ListedDeletions { get; } = Gen.OneOf(Gen.Const(0), Gen.Const(1), Gen.Const(int.MaxValue));

    [Fact]
    public void Random_histories_match_the_model_at_every_revision_during_a_compaction() =>
        Gen.Select(
            RandomRequests.Write.Array[1, 40], RandomRequests.Range.Array[8], Gen.Long[0, 30].Array[40], Gen.Int[1, 5], ListedDeletions)
        .Seeded().Sample(
            (writes, ranges, compactions, eventsPerStep, listedDeletions) =>
            {
                using var place = new StorePlace(onDisk);
                using var replica = new Replica(place.Open());
                replica.Pin.Update(position: null, pinned: eventsPerStep % 2 == 0 ? 0 : null, steps: 0);
                var history = new History(replica, listedDeletions);
                var compaction = new PhysicalCompaction(replica, eventsPerStep);
                for (var i = 0; i < writes.Length; i++)
                {
                    history.Write(writes[i]);
                    if (i % 7 == 3)
                    {
                        history.Compact(compactions[i]);
                    }

                    compaction.Step();
                    if (i % 3 == 0)
                    {
                        CleanUpBulkDeletion(replica, 1);
                    }
                }

                history.MustReadAlike(ranges);
                Assert.Empty(ReplicaCheck.Run(replica.Store, null, Cancellation).Findings);
                ApplyAllDeferred(replica);
                while (!compaction.Step())
                {
                }

                history.MustReadAlike(ranges);
                history.MustHoldNothingUnreadable();
            }, iter: Iterations, threads: 2);

    /// <summary>If many keys have a history, only those that changed since the revision are scanned, when that set is known.</summary>
    [Fact]
    public void The_past_of_many_keys_reads_as_the_model_says()
    {
        const int Keys = 150;
        var key = Gen.Int[0, Keys].Select(static number => $"k{number:D3}");
        var write = Gen.Frequency(
            (5, key.Select(static key => (IMessage)Put(key, "new"))),
            (2, key.Select(static key => (IMessage)new DeleteRangeRequest { Key = ByteString.CopyFromUtf8(key) })),
            (1, Gen.Select(key, key, static (from, to) => (IMessage)new DeleteRangeRequest { Key = ByteString.CopyFromUtf8(from), RangeEnd = ByteString.CopyFromUtf8(to) })),
            (1, Gen.Const((IMessage)PutAll())));
        Gen.Select(write.Array[10, 60], Gen.Int[0, 80], Gen.Select(key, key), ListedDeletions).Seeded().Sample(
            (writes, compactTo, between, listedDeletions) =>
            {
                using var place = new StorePlace(onDisk);
                using var replica = new Replica(place.Open());
                var history = new History(replica, listedDeletions);
                foreach (var request in writes)
                {
                    history.Write(request);
                    CleanUpBulkDeletion(replica, 20);
                }

                history.Compact(compactTo);
                history.MustReadAlike(
                    [Everything(), new RangeRequest { Key = ByteString.CopyFromUtf8(between.Item1), RangeEnd = ByteString.CopyFromUtf8(between.Item2), Limit = 30 }]);
            }, iter: Iterations / 10, threads: 2);

        static TxnRequest PutAll() =>
            new() { Success = { Enumerable.Range(0, Keys).Select(static number => new RequestOp { RequestPut = Put($"k{number:D3}", "all") }) } };
    }

    /// <summary>
    /// A key's version chain is stored with its latest version, and moves to the history when it is long or a version is large.
    /// </summary>
    [Fact]
    public void Keys_with_many_versions_read_as_the_model_says()
    {
        const int Large = 1100;
        var key = Gen.Int[0, 4].Select(static number => number < 3 ? "a" : number == 3 ? "b" : "c");
        var write = Gen.Frequency(
            (20, key.Select(static key => (IMessage)Put(key, "new"))),
            (2, key.Select(static key => (IMessage)Put(key, new string('v', Large)))),
            (1, key.Select(static key => (IMessage)new DeleteRangeRequest { Key = ByteString.CopyFromUtf8(key) })),
            (1, Gen.Const((IMessage)DeleteAll())),
            (1, Gen.Const((IMessage)new TxnRequest { Success = { new RequestOp { RequestPut = Put("a", "gone") }, new RequestOp { RequestDeleteRange = DeleteAll() } } })),
            (1, Gen.Const((IMessage)new TxnRequest { Success = { new RequestOp { RequestDeleteRange = DeleteAll() }, new RequestOp { RequestPut = Put("a", "back") } } })));
        Gen.Select(write.Array[30, 120], Gen.Int[1, 100], ListedDeletions).Seeded().Sample(
            (writes, compactTo, listedDeletions) =>
            {
                using var place = new StorePlace(onDisk);
                using var replica = new Replica(place.Open());
                var history = new History(replica, listedDeletions);
                foreach (var request in writes)
                {
                    history.Write(request);
                    if (request is TxnRequest)
                    {
                        history.MustTellEventsAlike();
                    }

                    CleanUpBulkDeletion(replica, 1);
                }

                MustBeAsTheModelSays();
                history.Compact(compactTo);
                MustBeAsTheModelSays();
                ApplyAllDeferred(replica);
                var compaction = new PhysicalCompaction(replica, 7);
                while (!compaction.Step())
                {
                }

                MustBeAsTheModelSays();
                history.MustHoldNothingUnreadable();

                void MustBeAsTheModelSays()
                {
                    history.MustReadAlike([Everything()]);
                    history.MustTellEventsAlike();
                    Assert.Empty(ReplicaCheck.Run(replica.Store, null, Cancellation).Findings);
                }
            }, iter: Iterations / 10, threads: 2);

        static DeleteRangeRequest DeleteAll() => new() { Key = ByteString.CopyFromUtf8("a"), RangeEnd = ByteString.CopyFrom(0) };
    }

    [Fact]
    public void Batches_and_their_records_make_the_same_replica() =>
        Gen.Select(RandomRequests.Write.Array[1, 5].Array[1, 8], ListedDeletions).Seeded().Sample((batches, listedDeletions) =>
        {
            using var place = new StorePlace(onDisk);
            using var copyPlace = new StorePlace(onDisk);
            using var replica = new Replica(place.Open());
            using var copy = new Replica(copyPlace.Open());
            var history = new History(replica, listedDeletions);
            foreach (var batch in batches)
            {
                history.WriteBatch(batch);
            }

            // The copy gets only the records, so it must look up the superseded versions that the batch knew.
            foreach (var (index, record) in history.Records)
            {
                copy.Apply(index, LogRecord.Decode(record));
                if (index % 3 == 0)
                {
                    copy.Publish();
                    CleanUpBulkDeletion(copy, 1);
                }
            }

            copy.Publish();
            ApplyAllDeferred(replica);
            ApplyAllDeferred(copy);
            Assert.Equal(Dump(replica), Dump(copy));
        }, iter: Iterations);

    protected static void CleanUpBulkDeletion(Replica replica, int changes)
    {
        if (replica.HasBulkDeletions && changes > 0)
        {
            replica.CleanUpBulkDeletion(changes);
            replica.Publish();
        }
    }

    protected static void ApplyAllDeferred(Replica replica)
    {
        while (replica.HasBulkDeletions)
        {
            CleanUpBulkDeletion(replica, 10);
        }
    }

    [Fact]
    public void A_view_keeps_its_state_while_others_write_and_compact()
    {
        using var place = new StorePlace(onDisk);
        using var replica = new Replica(place.Open());
        var history = new History(replica);
        history.Write(Put("a", "1"));
        using var view = replica.View();
        history.Write(Put("a", "2"));
        history.Write(Put("b", "3"));
        history.Compact(4);
        var compaction = new PhysicalCompaction(replica, 100);
        compaction.Step();
        compaction.Reclaim();

        Assert.Equal(2, view.Revision);
        Assert.Equal("1", view.Find(ByteString.CopyFromUtf8("a"), 2)!.Value.ToStringUtf8());
        Assert.Equal(1, RangeEvaluation.Run(Everything(), view, TestContext.Current.CancellationToken).Count);
    }

    [Fact]
    public void Views_are_freed_when_the_last_holder_lets_go()
    {
        using var place = new StorePlace(onDisk);
        using var replica = new Replica(place.Open());
        var history = new History(replica);
        var first = replica.View();
        var second = replica.View();
        Assert.Same(first, second);
        history.Write(Put("a", "1"));
        Assert.Equal(2, replica.OpenViewCount);
        first.Dispose();
        Assert.Equal(2, replica.OpenViewCount);
        second.Dispose();
        Assert.Equal(1, replica.OpenViewCount);
    }

    [Fact]
    public void A_record_that_does_not_follow_on_is_refused()
    {
        using var place = new StorePlace(onDisk);
        using var replica = new Replica(place.Open());
        replica.Apply(1, AppliedLog.Founding);
        replica.Publish();
        Assert.Throws<InvalidOperationException>(() => replica.Apply(3, new CompactionRecord(1)));
        Assert.Throws<InvalidOperationException>(() => replica.Apply(2, new CommitsRecord(7, [], [])));
    }

    [Fact]
    public void A_put_after_a_deletion_of_its_key_at_one_revision_survives_a_compaction_at_that_revision()
    {
        // etcd keys its entries by revision alone, and loses the put's record. Granary keys the latest and history entries by (key, mod
        // revision), and a compaction removes only versions superseded by an event up to it, never the last entry.
        using var place = new StorePlace(onDisk);
        using var replica = new Replica(place.Open());
        var history = new History(replica);
        history.Write(Put("k", "old"));
        history.Write(new TxnRequest
        {
            Success =
            {
                new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = ByteString.CopyFromUtf8("k"), RangeEnd = ByteString.CopyFrom(0) } },
                new RequestOp { RequestPut = Put("k", "new") },
            },
        });
        history.Compact(3);
        var compaction = new PhysicalCompaction(replica, 1);
        while (!compaction.Step())
        {
        }

        using var view = replica.View();
        var pair = view.Find(ByteString.CopyFromUtf8("k"), 3)!;
        Assert.Equal("new", pair.Value.ToStringUtf8());
        Assert.Equal((3, 1), (pair.CreateRevision, pair.Version));
    }

    [Fact]
    public void Compacting_at_the_revision_of_a_delete_keeps_its_event()
    {
        using var place = new StorePlace(onDisk);
        using var replica = new Replica(place.Open());
        var history = new History(replica);
        history.Write(Put("k", "1"));
        history.Write(new DeleteRangeRequest { Key = ByteString.CopyFromUtf8("k") });
        history.Write(Put("other", "1"));
        history.Compact(3);
        var compaction = new PhysicalCompaction(replica, 100);
        while (!compaction.Step())
        {
        }

        replica.Refresh();
        using var view = replica.View();
        Assert.Equal([(3L, true), (4L, false)], view.Events(0, long.MaxValue).Select(change => (change.Revision, change.IsDelete)));
    }

    protected static PutRequest Put(string key, string value) =>
        new() { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFromUtf8(value) };

    internal static RangeRequest Everything() => new() { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0) };

    protected static string Dump(Replica replica)
    {
        using var snapshot = replica.Store.Snapshot();
        return string.Join('\n', Enum.GetValues<Family>().SelectMany(family => Entries(snapshot, family)));
    }

    private static List<string> Entries(IStoreSnapshot snapshot, Family family)
    {
        var entries = new List<string>();
        using var cursor = snapshot.Scan(family, [], null);
        while (cursor.MoveNext())
        {
            entries.Add($"{family} {Convert.ToHexString(cursor.Key)} {Convert.ToHexString(cursor.Value)}");
        }

        return entries;
    }
}

public sealed class MemoryReplicaTests() : ReplicaTests(onDisk: false);
