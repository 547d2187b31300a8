using System.Text;
using CsCheck;
using Google.Protobuf;
using Granary.Model;
using Granary.Mvcc.Evaluation;
using Granary.Protos;
using Granary.Snapshots;
using Granary.Snapshots.Ordering;
using Granary.Storage.Copies;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Replicas.Views;
using Granary.Storage.Stores;

namespace Granary.Storage.Tests;

public abstract partial class ReplicaTests
{
    // So little memory that a few key-values make many runs, and everything is spilled to files.
    private static readonly OrderingMemory Little = new(Parts: 3, RunBytes: 300, SpoolBytes: 64, MergeBytes: 1);

    private static readonly SnapshotMember Member = new(0xabc, "one", ["http://localhost:2380"], ["http://localhost:2379"]);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public void A_restored_snapshot_of_a_random_history_reads_and_is_watched_as_the_original() =>
        Gen.Select(RandomRequests.Write.Array[1, 40], RandomRequests.Range.Array[6], Gen.Long[0, 30].Array[40], Gen.Int[1, 5], Gen.Bool)
        .Seeded().Sample(
            (writes, ranges, compactions, eventsPerStep, little) =>
            {
                using var place = new StorePlace(onDisk);
                using var restoredPlace = new StorePlace(onDisk);
                using var replica = new Replica(place.Open());
                var history = RandomHistory(replica, writes, compactions, eventsPerStep);
                var file = Export(replica, little ? Little : OrderingMemory.Default);
                try
                {
                    using (var store = restoredPlace.Open())
                    {
                        using var snapshot = SnapshotFile.Open(file);
                        var counts = SnapshotLoad.Run(snapshot, store, bump: 0, authOff: false, null, Cancellation);
                        Assert.Equal((replica.State.Revision, replica.State.CompactedRevision, 0), (counts.Revision, counts.CompactedRevision, counts.Gaps));
                        if (!onDisk)
                        {
                            MustBeAlike(replica, store, ranges, history.Model.Revision);
                        }
                    }

                    if (onDisk)
                    {
                        using var store = restoredPlace.Open();
                        MustBeAlike(replica, store, ranges, history.Model.Revision);
                    }
                }
                finally
                {
                    File.Delete(file);
                }
            }, iter: Iterations / 2, threads: 2);

    [Fact]
    public void Every_entry_that_is_lost_or_wrongly_there_is_found_by_a_check() =>
        Gen.Select(RandomRequests.Write.Array[5, 40], Gen.Long[0, 30].Array[40], Gen.Int[0, 1 << 20], Gen.Bool).Seeded().Sample(
            (writes, compactions, victim, puts) =>
            {
                using var place = new StorePlace(onDisk);
                var store = place.Open();
                using var replica = new Replica(store);
                RandomHistory(replica, writes, compactions, eventsPerStep: 1000);
                var sound = ReplicaCheck.Run(store, null, Cancellation);
                Assert.True(sound.Found == 0, string.Join('\n', sound.Findings));

                var entries = MeaningfulEntries(store, replica.State.CompactedRevision);
                if (entries.Count == 0)
                {
                    return;
                }

                var (family, key, value) = entries[victim % entries.Count];
                using (var batch = store.CreateBatch())
                {
                    if (puts)
                    {
                        batch.Put(family, [.. key, 7, 7], value);
                    }
                    else
                    {
                        batch.Delete(family, key);
                    }

                    store.Write(batch);
                }

                var check = ReplicaCheck.Run(store, null, Cancellation);
                Assert.True(check.Found > 0, $"{family} {Convert.ToHexString(key)} was {(puts ? "copied" : "removed")} unseen");
                Assert.NotEmpty(check.Findings);
            }, iter: Iterations);

    // A lease that is later granted with that ID deletes the keys that refer to it, so both must be indexed in the same way.
    [Fact]
    public void A_key_whose_lease_is_not_in_the_snapshot_is_attached_to_its_id()
    {
        using var place = new StorePlace(onDisk);
        using var restoredPlace = new StorePlace(onDisk);
        var original = place.Open();
        using var replica = new Replica(original);
        var history = new History(replica);
        history.Write(new LeaseGrantRequest { ID = 9, TTL = 60 });
        history.Write(new PutRequest { Key = ByteString.CopyFromUtf8("x"), Lease = 9 });
        using (var batch = original.CreateBatch())
        {
            batch.Delete(Family.Leases, [0, 0, 0, 0, 0, 0, 0, 9]);
            original.Write(batch);
        }

        history.Write(Put("y", "1"));
        var file = Export(replica, OrderingMemory.Default);
        using var store = restoredPlace.Open();
        using (var snapshot = SnapshotFile.Open(file))
        {
            Assert.Equal(0, SnapshotLoad.Run(snapshot, store, bump: 0, authOff: false, null, Cancellation).Leases);
        }

        File.Delete(file);
        var check = ReplicaCheck.Run(store, null, Cancellation);
        Assert.True(check.Found == 0, string.Join('\n', check.Findings));
        using var restored = new Replica(store);
        using var view = restored.View();
        Assert.Equal([ByteString.CopyFromUtf8("x")], view.AttachedKeys(9));
    }

    [Fact]
    public void Alarms_stay_up_through_a_snapshot()
    {
        using var place = new StorePlace(onDisk);
        using var restoredPlace = new StorePlace(onDisk);
        using var replica = new Replica(place.Open());
        new History(replica).Write(Put("a", "1"));
        foreach (var alarm in (AlarmRecord[])[new(300, AlarmType.Corrupt, true), new(7, AlarmType.Nospace, true), new(300, AlarmType.Nospace, true)])
        {
            replica.Apply(replica.State.AppliedIndex + 1, alarm);
            replica.Publish();
        }

        var file = Export(replica, OrderingMemory.Default);
        using var store = restoredPlace.Open();
        using (var snapshot = SnapshotFile.Open(file))
        {
            Assert.Equal(3, SnapshotLoad.Run(snapshot, store, bump: 0, authOff: false, null, Cancellation).Alarms);
        }

        File.Delete(file);
        using var restored = new Replica(store);
        Assert.Equal(replica.State.Alarms.ToHashSet(), restored.State.Alarms.ToHashSet());
    }

    [Fact]
    public void Key_values_that_are_read_in_parts_equal_those_of_one_read()
    {
        using var place = new StorePlace(onDisk);
        var store = place.Open();
        using var replica = new Replica(store);
        var history = new History(replica);
        var random = new Random(1);
        for (var i = 0; i < 3000; i++)
        {
            // Each file has its own keys, some with many versions.
            history.Write(Put($"{i / 500}\0{random.Next(300)}", $"{i}"));
            if (i % 500 == 499)
            {
                store.Flush();
            }
        }

        var whole = Export(replica, OrderingMemory.Default with { Parts = 1 });
        var inParts = Export(replica, Little with { Parts = 8 });
        Assert.Equal(File.ReadAllBytes(whole), File.ReadAllBytes(inParts));
        File.Delete(whole);
        File.Delete(inParts);
        using var held = replica.View();
        Assert.NotEmpty(KeyParts.Cut(held.Snapshot, 4));
    }

    [Fact]
    public void A_store_that_a_restore_left_unfinished_is_no_replica()
    {
        using var place = new StorePlace(onDisk);
        using var restoredPlace = new StorePlace(onDisk);
        using var replica = new Replica(place.Open());
        new History(replica).Write(Put("a", "1"));
        var file = Export(replica, OrderingMemory.Default);
        using var store = restoredPlace.Open();
        using (var snapshot = SnapshotFile.Open(file))
        {
            Assert.Throws<OperationCanceledException>(
                () =>
                    SnapshotLoad.Run(snapshot, store, bump: 0, authOff: false, _ => throw new OperationCanceledException(), Cancellation));
        }

        File.Delete(file);
        Assert.Contains("interrupted restore", Assert.Throws<InvalidDataException>(() => new Replica(store)).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_load_whose_hash_turns_out_wrong_stays_unfinished()
    {
        using var place = new StorePlace(onDisk);
        using var replica = new Replica(new Stores.Memory.MemoryStore());
        new History(replica).Write(Put("a", "1"));
        var file = Export(replica, OrderingMemory.Default);
        using var store = place.Open();
        using (var snapshot = SnapshotFile.Open(file))
        {
            var verifying = Task.FromException(new SnapshotRefusedException("damaged"));
            Assert.Throws<SnapshotRefusedException>(
                () => SnapshotLoad.RunWhileVerifying(snapshot, store, bump: 0, authOff: false, null, verifying, Cancellation));
        }

        File.Delete(file);
        Assert.Null(ReplicaCopy.StateOf(store));
    }

    [Fact]
    public void A_snapshot_that_was_changed_or_cut_anywhere_is_refused_or_restored_and_no_more() =>
        Gen.Select(RandomRequests.Write.Array[10, 30], Gen.Int[0, 1 << 20].Array[60], Gen.Byte[1, 255]).Seeded().Sample(
            (writes, places, change) =>
            {
                using var replica = new Replica(new Stores.Memory.MemoryStore());
                RandomHistory(replica, writes, new long[writes.Length], 10);
                var file = Export(replica, OrderingMemory.Default);
                var bytes = File.ReadAllBytes(file);
                foreach (var place in places)
                {
                    var at = place % bytes.Length;
                    bytes[at] ^= change;
                    File.WriteAllBytes(file, bytes);
                    Assert.Throws<SnapshotRefusedException>(() => SnapshotFile.VerifyHash(file, null, Cancellation));
                    RestoreOrRefuse(file);
                    bytes[at] ^= change;

                    File.WriteAllBytes(file, bytes.AsSpan(0, at));
                    Assert.Throws<SnapshotRefusedException>(() => SnapshotFile.VerifyHash(file, null, Cancellation));
                    RestoreOrRefuse(file);
                }

                File.Delete(file);
            }, iter: 6);

    [Theory]
    [InlineData("k2", " \u0002*\u0006needle", " \u0001*\u0006needle", ", version 1")]
    [InlineData("kABCDEF", "\n\u0007kABCDEF", "\n\u0005kABCD0\u0005", "gives it a lease")]
    public void A_record_that_would_leave_its_key_at_another_lease_is_refused(string key, string stored, string changed, string reason)
    {
        using var replica = new Replica(new Stores.Memory.MemoryStore());
        var history = new History(replica);
        history.Write(Put(key, "before"));
        history.Write(Put(key, "needle"));
        history.Write(new DeleteRangeRequest { Key = ByteString.CopyFromUtf8(key) });
        var file = Export(replica, OrderingMemory.Default);
        var bytes = File.ReadAllBytes(file);
        var at = bytes.AsSpan().LastIndexOf(Encoding.UTF8.GetBytes(stored));
        Encoding.UTF8.GetBytes(changed).CopyTo(bytes, at);
        File.WriteAllBytes(file, bytes);
        using (var snapshot = SnapshotFile.Open(file))
        using (var store = new Stores.Memory.MemoryStore())
        {
            Assert.Contains(reason, Assert.Throws<Snapshots.Bolt.BoltDamagedException>(
                () => SnapshotLoad.Run(snapshot, store, bump: 0, authOff: false, null, Cancellation)).Message, StringComparison.Ordinal);
        }

        File.Delete(file);
    }

    [Fact]
    public void A_revision_that_would_leave_none_for_writes_is_refused()
    {
        using var replica = new Replica(new Stores.Memory.MemoryStore());
        new History(replica).Write(Put("a", "1"));
        var file = Export(replica, OrderingMemory.Default);
        using (var snapshot = SnapshotFile.Open(file))
        using (var store = new Stores.Memory.MemoryStore())
        {
            Assert.Throws<SnapshotRefusedException>(
                () => SnapshotLoad.Run(snapshot, store, bump: long.MaxValue - 2, authOff: false, null, Cancellation));
        }

        File.Delete(file);
    }

    [Fact]
    public void A_snapshot_that_runs_out_of_disk_space_late_keeps_none_of_its_files()
    {
        using var replica = new Replica(new Stores.Memory.MemoryStore());
        var history = new History(replica);
        history.WriteBatch([.. Enumerable.Range(1, 20_000).Select(static id => new LeaseGrantRequest { ID = id, TTL = 60 })]);
        history.Write(Put("a", new string('a', 1000)));
        var directory = Directory.CreateTempSubdirectory("granary-spools-").FullName;
        var asked = 0;
        Gather(int.MaxValue).Dispose();
        var last = asked;
        asked = 0;
        Assert.Throws<IOException>(() => Gather(last - 1));
        Assert.Equal(last, asked);

        // On Linux an open spool has no name, and is found through the file descriptors.
        var files = OperatingSystem.IsLinux()
            ? Directory.GetFiles("/proc/self/fd").Select(static descriptor => new FileInfo(descriptor).LinkTarget)
            : Directory.GetFiles(directory);
        Assert.DoesNotContain(files, file => file?.StartsWith(directory, StringComparison.Ordinal) is true);
        Directory.Delete(directory, recursive: true);

        SnapshotExport Gather(int room)
        {
            using var view = replica.View();
            return SnapshotExport.Gather(
                view, Member, new TemporarySpace(directory, () => Interlocked.Increment(ref asked) <= room), Little,
                Cancellation).GetAwaiter().GetResult();
        }
    }

    private static void RestoreOrRefuse(string file)
    {
        try
        {
            using var snapshot = SnapshotFile.Open(file);
            using var store = new Stores.Memory.MemoryStore();
            SnapshotLoad.Run(snapshot, store, bump: 0, authOff: false, null, Cancellation);
            using var replica = new Replica(store);
        }
        catch (Exception exception) when (exception is Snapshots.Bolt.BoltDamagedException or SnapshotRefusedException)
        {
            // The snapshot was rejected.
        }
    }

    private static History RandomHistory(Replica replica, IMessage[] writes, long[] compactions, int eventsPerStep)
    {
        var history = new History(replica);
        var compaction = new PhysicalCompaction(replica, eventsPerStep);
        for (var i = 0; i < writes.Length; i++)
        {
            history.Write(writes[i]);
            if (i % 7 == 3)
            {
                history.Compact(compactions[i]);
            }

            // Compacted entries may still be stored, wholly or in part.
            if (i % 5 == 0)
            {
                compaction.Step();
            }
        }

        return history;
    }

    private static string Export(Replica replica, OrderingMemory memory)
    {
        var path = Path.Combine(Path.GetTempPath(), $"granary-export-{Guid.NewGuid():N}.db");
        using var view = replica.View();
        using var export = SnapshotExport.Gather(view, Member, new TemporarySpace(Path.GetTempPath()), memory, Cancellation).GetAwaiter()
            .GetResult();
        using var file = File.Create(path);
        using var hash = System.Security.Cryptography.IncrementalHash.CreateHash(System.Security.Cryptography.HashAlgorithmName.SHA256);
        var buffer = Array.Empty<byte>();
        for (var read = export.Read(ref buffer, 1000); read > 0; read = export.Read(ref buffer, 1000))
        {
            file.Write(buffer, 0, read);
            hash.AppendData(buffer, 0, read);
        }

        Assert.Equal(export.Layout.SizeBytes, file.Length);
        file.Write(hash.GetHashAndReset());
        return path;
    }

    private static void MustBeAlike(Replica original, IStore store, RangeRequest[] ranges, long lastRevision)
    {
        var check = ReplicaCheck.Run(store, null, Cancellation);
        Assert.True(check.Found == 0, string.Join('\n', check.Findings));
        using var restored = new Replica(store);
        using var expected = original.View();
        using var actual = restored.View();
        Assert.Equal((0, 0), (restored.State.AppliedIndex, restored.State.Term));
        foreach (var range in ranges)
        {
            for (var revision = -1; revision <= lastRevision + 1; revision++)
            {
                range.Revision = revision;
                Assert.Equal(
                    Outcome.Of(() => RangeEvaluation.Run(range, expected, Cancellation)),
                    Outcome.Of(() => RangeEvaluation.Run(range, actual, Cancellation)));
            }
        }

        for (var first = Math.Max(1, expected.CompactedRevision); first <= lastRevision; first++)
        {
            Assert.Equal(Watched(expected, first), Watched(actual, first));
        }

        Assert.Equal(expected.Leases(), actual.Leases());
        foreach (var lease in expected.Leases())
        {
            Assert.Equal(expected.AttachedKeys(lease.Id), actual.AttachedKeys(lease.Id));
        }
    }

    private static List<string> Watched(ReplicaView view, long first) =>
        [.. view.WatchedEvents(new EventPosition(first), long.MaxValue).Select(
            change => $"{change.Sub} {view.ReadEvent(change, withPrevious: true)}")];

    // Entries at or before the compacted revision may or may not be stored.
    private static List<(Family Family, byte[] Key, byte[] Value)> MeaningfulEntries(IStore store, long compacted)
    {
        var entries = new List<(Family, byte[], byte[])>();
        using var snapshot = store.Snapshot();
        foreach (var family in (Family[])[Family.Latest, Family.History, Family.Events, Family.LeaseKeys])
        {
            using var cursor = snapshot.Scan(family, [], null);
            while (cursor.MoveNext())
            {
                var matters = family switch
                {
                    Family.Latest => KeyValueCodec.ReadModRevision(LatestEntry.KeyValueOf(cursor.Value)) > compacted,
                    Family.History => HistoryEntry.ReadEnd(cursor.Value) > compacted,
                    Family.Events => StoredEvent.Read(cursor.Key, cursor.Value) is { } change && change.Revision > compacted
                        && !(change.IsDelete && change.PreviousModRevision == 0),
                    _ => true,
                };
                if (matters)
                {
                    entries.Add((family, cursor.Key.ToArray(), cursor.Value.ToArray()));
                }
            }
        }

        return entries;
    }
}
