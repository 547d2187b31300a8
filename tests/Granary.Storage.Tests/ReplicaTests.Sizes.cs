using CsCheck;
using Google.Protobuf;
using Granary.Model;
using Granary.Protos;
using Granary.Storage.Copies;
using Granary.Storage.Replicas;
using Granary.Storage.Stores;
using Granary.Storage.Usage;

namespace Granary.Storage.Tests;

public abstract partial class ReplicaTests
{
    [Fact]
    public void The_size_of_the_data_is_that_of_the_model_whenever_the_scan_runs()
    {
        var large = Gen.Bool.Select(static isFirst => (IMessage)Put(isFirst ? "a" : "b", new string('v', 1100)));
        var write = Gen.Frequency((4, RandomRequests.Write), (1, large));
        Gen.Select(write.Array[40], Gen.Long[0, 30].Array[40], Gen.Int[0, 39], ListedDeletions).Seeded().Sample(
            (writes, compactions, scanAt, listedDeletions) =>
            {
                using var place = new StorePlace(onDisk);
                using var replica = new Replica(place.Open());
                var history = new History(replica, listedDeletions);
                var compaction = new PhysicalCompaction(replica, eventsPerStep: 2);
                for (var i = 0; i < writes.Length; i++)
                {
                    history.Write(writes[i]);
                    if (i % 7 == 3)
                    {
                        history.Compact(compactions[i]);
                        compaction.Step();
                    }

                    if (i == scanAt)
                    {
                        Assert.Null(replica.Sizes.RetainedBytes);
                        replica.Sizes.Scan(Cancellation);
                    }

                    CleanUpBulkDeletion(replica, 1);
                }

                ApplyAllDeferred(replica);
                Assert.Equal(SizeOf(history.Model), replica.Sizes.RetainedBytes);
                replica.Sizes.Scan(Cancellation);
                Assert.Equal(SizeOf(history.Model), replica.Sizes.RetainedBytes);
            }, iter: Iterations, threads: 2);
    }

    [Theory]
    [InlineData("nothing")]
    [InlineData("a write")]
    [InlineData("damage")]
    public void Saved_sizes_replace_the_scan_only_for_the_state_that_they_describe(string meanwhile)
    {
        using var place = new StorePlace(onDisk);
        using var replica = new Replica(place.Open());
        var directory = Directory.CreateTempSubdirectory("granary-sizes-");
        var history = new History(replica);
        replica.Sizes.Scan(Cancellation);
        Enumerable.Range(0, 50).ToList().ForEach(number => history.Write(Put($"k{number % 20}", new string('v', number))));
        SavedSizes.Save(replica, directory.FullName, minBytes: 0);
        if (meanwhile == "a write")
        {
            history.Write(Put("other", ""));
        }
        else if (meanwhile == "damage")
        {
            File.AppendAllText(directory.GetFiles().Single().FullName, "?");
        }

        replica.Sizes.Reset();
        SavedSizes.Take(replica, directory.FullName);

        directory.Delete(recursive: false);
        history.Write(new DeleteRangeRequest { Key = ByteString.CopyFromUtf8("k3") });
        history.Compact(10);
        Assert.Equal(meanwhile == "nothing" ? SizeOf(history.Model) : null, replica.Sizes.RetainedBytes);
        Assert.Equal(19, replica.Sizes.Live(ByteString.CopyFromUtf8("k")).Versions.Count);
    }

    [Fact]
    public void The_size_of_replaced_content_is_unknown_until_it_is_scanned()
    {
        using var place = new StorePlace(onDisk);
        using var replica = new Replica(place.Open());
        new History(replica).Write(Put("a", "1"));
        replica.Sizes.Scan(Cancellation);

        replica.Replace(static store => ReplicaCopy.Fill(store, []));

        Assert.Null(replica.Sizes.RetainedBytes);
        replica.Sizes.Scan(Cancellation);
        Assert.Equal(0, replica.Sizes.RetainedBytes);
    }

    [Fact]
    public void The_keys_of_a_compacted_bulk_deletion_do_not_count_before_they_are_removed()
    {
        using var place = new StorePlace(onDisk);
        using var replica = new Replica(place.Open());
        replica.Sizes.Scan(Cancellation);
        var history = new History(replica, listedDeletions: 0);
        history.Write(Put("a", "1"));
        history.Write(Put("b", "2"));
        history.Write(new DeleteRangeRequest { Key = ByteString.CopyFromUtf8("a"), RangeEnd = ByteString.CopyFromUtf8("c") });
        Assert.NotNull(replica.SettledSizeBytes);

        history.Compact(replica.State.Revision);
        Assert.Null(replica.SettledSizeBytes);

        ApplyAllDeferred(replica);
        Assert.Equal(IStore.MinSizeBytes, replica.SettledSizeBytes);
    }

    private static long SizeOf(ModelStore model)
    {
        var compacted = Math.Max(model.CompactedRevision, 1);
        var later = model.History.Where(change => change.Revision > compacted && change.KeyValue is not null)
            .Select(change => change.KeyValue!);
        var versions = model.PairsAt(compacted).Concat(later).ToList();
        var entries = versions.Count + model.Leases.Count;
        return versions.Sum(static version => version.Key.Length + version.Value.Length) + (entries * RetainedData.EntryBytes);
    }
}
