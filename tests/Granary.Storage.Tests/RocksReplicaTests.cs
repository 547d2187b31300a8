using CsCheck;
using Google.Protobuf;
using Granary.Model;
using Granary.Protos;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Stores;

namespace Granary.Storage.Tests;

public sealed class RocksReplicaTests() : ReplicaTests(onDisk: true)
{
    [Fact]
    public void A_crash_at_any_point_and_a_replay_from_the_applied_index_make_the_same_replica() =>
        Gen.Select(RandomRequests.Write.Array[3, 30], Gen.Int[0, 29], Gen.Int[0, 29], Gen.Long[2, 20], ListedDeletions)
            .Seeded().Sample(CrashAndReplay, iter: 60, threads: 2);

    [Fact]
    public void A_compaction_at_a_bulk_deletion_leaves_the_same_events_before_and_after_its_cleanup() => CrashAndReplay(
        [
            new PutRequest { Key = ByteString.CopyFromUtf8("a"), Value = ByteString.CopyFrom(new byte[1100]) },
            new DeleteRangeRequest { Key = ByteString.CopyFromUtf8("a"), RangeEnd = ByteString.CopyFromUtf8("b") },
            new PutRequest { Key = ByteString.CopyFromUtf8("b") },
        ],
        flushAt: 29, crashAt: 0, compactTo: 3, listedDeletions: 0);

    private static void CrashAndReplay(IMessage[] writes, int flushAt, int crashAt, long compactTo, int listedDeletions)
    {
        using var place = new StorePlace(onDisk: true);
        using var copy = new StorePlace(onDisk: true);
        using var replica = new Replica(place.Open());
        var history = new History(replica, listedDeletions);
        var compaction = new PhysicalCompaction(replica, 2);
        for (var i = 0; i < writes.Length; i++)
        {
            history.Write(writes[i]);
            CleanUpBulkDeletion(replica, i % 2);
            if (i % 5 == 2)
            {
                history.Compact(compactTo);
                compaction.Step();
            }

            if (i == flushAt)
            {
                replica.Flush();
            }

            if (i == crashAt)
            {
                // The files on disk now are what a SIGKILL would leave: the memtables are lost.
                CopyFiles(place.StoreDirectory, copy.StoreDirectory);
            }
        }

        if (!Directory.Exists(copy.StoreDirectory))
        {
            CopyFiles(place.StoreDirectory, copy.StoreDirectory);
        }

        using var recovered = new Replica(copy.Open());
        foreach (var (index, record) in history.Records.Where(entry => entry.Index > recovered.State.AppliedIndex).ToList())
        {
            recovered.Apply(index, LogRecord.Decode(record));
        }

        if (recovered.HasUnpublished)
        {
            recovered.Publish();
        }

        history.MustReadAlike(recovered);
        ApplyAllDeferred(replica);
        ApplyAllDeferred(recovered);
        var finish = new PhysicalCompaction(recovered, 3);
        while (!compaction.Step() | !finish.Step())
        {
        }

        Assert.Equal(Dump(replica), Dump(recovered));
    }

    [Fact]
    public void Compaction_gives_the_space_back()
    {
        using var place = new StorePlace(onDisk: true);
        using var replica = new Replica(place.Open());
        var history = new History(replica);
        var value = new byte[4096];
        for (var i = 0; i < 4000; i++)
        {
            Random.Shared.NextBytes(value);
            history.Write(new PutRequest { Key = ByteString.CopyFromUtf8("k" + (i % 4)), Value = ByteString.CopyFrom(value) });
        }

        replica.Flush();
        var before = Bytes(place.StoreDirectory);
        history.Compact(4001);
        var compaction = new PhysicalCompaction(replica, 500);
        while (!compaction.Step())
        {
        }

        replica.Flush();
        compaction.Reclaim();
        Assert.True(before > 15 << 20, $"{before} bytes were on disk before");
        Assert.True(
            SpinWait.SpinUntil(() => Bytes(place.StoreDirectory) < before / 10, Generous),
            $"{Bytes(place.StoreDirectory)} of {before} bytes are left");
    }

    [Fact]
    public void A_compaction_step_does_not_delete_the_range_of_an_earlier_step_again()
    {
        using var place = new StorePlace(onDisk: true);
        using var replica = new Replica(place.Open());
        var history = new History(replica);
        for (var i = 0; i < 20; i++)
        {
            history.Write(Put("k" + i, "v"));
        }

        history.Compact(21);
        var (compaction, marker) = (new PhysicalCompaction(replica, 5), StoredEvent.Key(2, 0));
        Assert.False(compaction.Step());
        Assert.False(HasEvent(marker));
        using (var batch = replica.Store.CreateBatch())
        {
            batch.Put(Family.Events, marker, "marker"u8);
            replica.Store.Write(batch);
        }

        Assert.False(compaction.Step());

        Assert.True(HasEvent(marker));
        Assert.False(HasEvent(StoredEvent.Key(6, 0)));

        bool HasEvent(byte[] key)
        {
            using var snapshot = replica.Store.Snapshot();
            return snapshot.Read(Family.Events, key, 0, static (_, _) => "") is not null;
        }
    }

    private static long Bytes(string directory) => new DirectoryInfo(directory).GetFiles("*.sst").Sum(Length);

    // RocksDB removes files in the background: a copy counts only when nothing changed while it was made.
    private static void CopyFiles(string from, string to)
    {
        for (var attempt = 0; attempt < 100; attempt++)
        {
            var before = Listing(from);
            if (TryCopy(before.Keys, from, to) && Listing(from).SequenceEqual(before))
            {
                return;
            }

            Directory.Delete(to, recursive: true);
        }

        Assert.Fail($"{from} was never still");
    }

    private static SortedDictionary<string, long> Listing(string directory)
    {
        var files = new SortedDictionary<string, long>(StringComparer.Ordinal);
        foreach (var file in new DirectoryInfo(directory).GetFiles())
        {
            if (file.Name != "LOCK")
            {
                files.Add(file.Name, Length(file));
            }
        }

        return files;
    }

    private static long Length(FileInfo file)
    {
        try
        {
            return file.Length;
        }
        catch (FileNotFoundException)
        {
            return 0;
        }
    }

    private static bool TryCopy(IEnumerable<string> names, string from, string to)
    {
        Directory.CreateDirectory(to);
        try
        {
            foreach (var name in names)
            {
                File.Copy(Path.Combine(from, name), Path.Combine(to, name));
            }

            return true;
        }
        catch (FileNotFoundException)
        {
            return false;
        }
    }
}
