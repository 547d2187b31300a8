using System.Buffers.Binary;
using CsCheck;
using Granary.Mvcc.Evaluation;
using Granary.Storage.Stores;
using Granary.Storage.Stores.Memory;
using Granary.Storage.Stores.Rocks;
using Granary.Storage.Stores.WriteBuffer;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Storage.Tests;

/// <summary>Reads cannot distinguish whether a write is in a table, in a table that is being drained, or in RocksDB.</summary>
public sealed class WriteBufferStoreTests
{
    // 16 entries.
    private const int SmallTableBytes = 2 << 10;

    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(60);
    private static readonly Family[] Used = [Family.Latest, Family.Events];

    // Keys that share a prefix of more than eight bytes, that end in zeros, and that are prefixes of others.
    private static readonly byte[][] Keys =
    [
        .. from head in (byte[][])[[7], [7, 0, 0, 0, 0, 0, 0, 0, 0, 0], [7, 255, 1, 1, 1, 1, 1, 1, 1, 1, 1], [200]]
           from tail in (byte[][])[[], [0], [0, 0], [1], [255], [255, 0]]
           select (byte[])[.. head, .. tail],
    ];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public void Every_snapshot_reads_and_scans_as_that_of_a_store_in_memory()
    {
        var key = OneOf(Keys);
        var kind = Gen.Frequency((30, Gen.Const('p')), (15, Gen.Const('d')), (1, Gen.Const('r')));
        var change = Gen.Select(kind, OneOf(Used), key, key, Gen.Byte.Array[1, 200], static (kind, family, key, end, value) => new Change(kind, family, key, end, value));
        var step = Gen.Select(Gen.Frequency((9, change.Array[0, 6]), (1, change.Array[17, 30])), OneOf([.. "------sssssscx"]));
        step.Array[1, 60].Seeded().Sample(Compare, iter: Tier.Count(quick: 30, full: 100), threads: 1);

        static Gen<T> OneOf<T>(T[] values) => Gen.Int[0, values.Length - 1].Select(i => values[i]);
    }

    [Fact]
    public async Task Concurrent_readers_see_whole_batches_and_all_earlier_writes()
    {
        const int Writes = 20_000;
        using var place = new StorePlace(onDisk: true);
        using var store = Open(place, SmallTableBytes);
        var written = new long[Used.Length];
        var writers = Used.Select((family, writer) => Task.Run(() =>
        {
            using var batch = store.CreateBatch();
            for (var number = 1; number <= Writes; number++)
            {
                Array.ForEach(Keys[..3], key => batch.Put(family, key, Bytes(number)));
                store.Write(batch);
                Volatile.Write(ref written[writer], number);
            }
        })).ToArray();
        var writing = Task.WhenAll(writers);
        await Task.WhenAll(writing, Task.Run(() => Read(0), Cancellation), Task.Run(() => Read(1), Cancellation))
            .WaitAsync(Deadline * 3, Cancellation);

        void Read(int writer)
        {
            for (var round = 0; !writing.IsCompleted; round++)
            {
                var before = Volatile.Read(ref written[writer]);
                using var snapshot = store.Snapshot();
                if (round % 50 == 0)
                {
                    store.CatchUp();
                }

                var scanned = Entries(snapshot.Scan(Used[writer], [], null)).Select(static entry => entry.Value).ToList();
                var read = Keys[..3].Select(key => Value(snapshot, Used[writer], key)).OfType<string>().ToList();
                Assert.Equal(scanned, read);
                if (before > 0)
                {
                    Assert.Equal([read[0], read[0], read[0]], read);
                    Assert.True(Convert.ToInt64(read[0], 16) >= before, $"write {before} had returned, and a snapshot shows {read[0]}");
                }
            }
        }
    }

    [Fact]
    public void A_cursor_continues_after_its_snapshot_is_disposed_and_its_tables_are_reused()
    {
        using var place = new StorePlace(onDisk: true);
        using var store = Open(place, SmallTableBytes);
        Put(store, 1, 3);
        var snapshot = store.Snapshot();
        var expected = Entries(snapshot.Scan(Family.Latest, [], null));
        var cursor = snapshot.Scan(Family.Latest, [], null);
        snapshot.Dispose();
        for (var first = 100; first < 200; first++)
        {
            Put(store, first, 10);
        }

        Assert.Equal(3, expected.Count);
        Assert.Equal(expected, Entries(cursor));
    }

    [Fact]
    public void A_scan_pauses_among_very_many_deletions_of_a_table()
    {
        using var place = new StorePlace(onDisk: true);
        using var store = Open(place, 4 << 20);
        Put(store, 0, 5001);
        using var batch = store.CreateBatch();
        for (var number = 0; number < 5000; number++)
        {
            batch.Delete(Family.Latest, Bytes(number));
        }

        store.Write(batch);
        using var snapshot = store.Snapshot();
        using var cursor = snapshot.Scan(Family.Latest, [], null);
        Assert.Equal(CursorMove.Paused, cursor.TryMoveNext());
        Assert.True(cursor.MoveNext());
        Assert.Equal(Bytes(5000), cursor.Key.ToArray());
    }

    [Fact]
    public void The_content_of_a_table_counts_as_size_and_is_in_the_files_after_a_flush()
    {
        using var place = new StorePlace(onDisk: true);
        using var store = Open(place, 4 << 20);
        var before = store.UnflushedBytes;
        Put(store, 0, 1000);
        Assert.InRange(store.UnflushedBytes - before, 16_000, 32_000);
        Assert.Equal(1000, store.Statistics.KeysCount);
        store.Flush();
        using var files = new RocksStore(new RocksStoreOptions { Directory = place.StoreDirectory, ReadOnly = true });
        using var snapshot = files.Snapshot();
        Assert.Equal(1000, Entries(snapshot.Scan(Family.Latest, [], null)).Count);
    }

    [Fact]
    public void When_RocksDB_rejects_writes_the_writers_fail_and_earlier_data_stays_readable()
    {
        using var place = new StorePlace(onDisk: true);
        Open(place, SmallTableBytes).Dispose();
        using var store = new WriteBufferStore(
            new RocksStore(new RocksStoreOptions { Directory = place.StoreDirectory, ReadOnly = true }), SmallTableBytes);
        var taken = 0;
        Assert.Throws<RocksException>(() =>
        {
            for (; taken < 100; taken++)
            {
                Put(store, taken, 1);
            }
        });

        // The frozen table, and what the next one got before the failure was known.
        Assert.InRange(taken, 17, 32);
        Assert.Throws<RocksException>(store.Flush);
        using var snapshot = store.Snapshot();
        Assert.Equal(taken, Entries(snapshot.Scan(Family.Latest, [], null)).Count);
    }

    [Fact]
    public void Scans_have_a_table_drained_that_is_not_full()
    {
        using var place = new StorePlace(onDisk: true);
        var rocks = new RocksStore(new RocksStoreOptions { Directory = place.StoreDirectory });
        using var store = new WriteBufferStore(rocks, 4 << 20);
        Put(store, 0, 1000);
        Assert.False(Has(rocks, 0));
        using (var snapshot = store.Snapshot())
        {
            snapshot.Scan(Family.Latest, [], null).Dispose();
        }

        Assert.True(SpinWait.SpinUntil(() => Has(rocks, 0), Deadline), "RocksDB has not got the table");
    }

    [Fact]
    public void While_snapshots_hold_all_tables_writes_go_straight_to_RocksDB()
    {
        using var place = new StorePlace(onDisk: true);
        var rocks = new RocksStore(new RocksStoreOptions { Directory = place.StoreDirectory });
        using var store = new WriteBufferStore(rocks, SmallTableBytes);
        var held = new List<IStoreSnapshot>();
        for (var number = 0; number < 3 * ChangeTables.MaxInUse; number++)
        {
            Put(store, number, 1);
            Assert.Equal(number >= ChangeTables.MaxInUse, Has(rocks, number));
            held.Add(store.Snapshot());
            store.CatchUp();
        }

        Assert.Equal(Enumerable.Range(1, held.Count), held.Select(static snapshot => Entries(snapshot.Scan(Family.Latest, [], null)).Count));
        held.ForEach(static snapshot => snapshot.Dispose());
        Put(store, 100, 1);
        Assert.True(Has(store, 100));
        Assert.False(Has(rocks, 100));
    }

    [Fact]
    public async Task A_drain_by_a_flush_is_reported_too()
    {
        using var place = new StorePlace(onDisk: true);
        using var store = Open(place, SmallTableBytes);
        var told = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        store.OnDrained = () => told.TrySetResult();
        Put(store, 0, 1);
        store.Flush();
        await told.Task.WaitAsync(Deadline, Cancellation);
    }

    /// <summary>After its batch, a step takes a snapshot (s), lets RocksDB catch up (c), or releases the oldest snapshot (x).</summary>
    private static void Compare((Change[] Batch, char Then)[] steps)
    {
        using var place = new StorePlace(onDisk: true);
        using var model = new MemoryStore();
        var snapshots = new Queue<(IStoreSnapshot Snapshot, IStoreSnapshot Expected)>();
        using (var store = Open(place, SmallTableBytes))
        {
            foreach (var (batch, then) in steps)
            {
                Write(store, batch);
                Write(model, batch);
                if (then == 's')
                {
                    snapshots.Enqueue((store.Snapshot(), model.Snapshot()));
                }
                else if (then == 'c')
                {
                    store.CatchUp();
                }
                else if (then == 'x' && snapshots.TryDequeue(out var oldest))
                {
                    MustBeAlike(oldest.Snapshot, oldest.Expected);
                }
            }

            snapshots.Enqueue((store.Snapshot(), model.Snapshot()));
            foreach (var (snapshot, expected) in snapshots)
            {
                MustBeAlike(snapshot, expected);
            }
        }

        using var reopened = Open(place, SmallTableBytes);
        MustBeAlike(reopened.Snapshot(), model.Snapshot());
    }

    /// <summary>Compares two snapshots, and disposes of them.</summary>
    private static void MustBeAlike(IStoreSnapshot snapshot, IStoreSnapshot expected)
    {
        using var ours = snapshot;
        using var theirs = expected;
        foreach (var family in Used)
        {
            using var cursor = snapshot.Scan(family, [], null);
            using var model = expected.Scan(family, [], null);
            foreach (var key in Keys)
            {
                Assert.Equal(Value(expected, family, key), Value(snapshot, family, key));
                Assert.Equal(Entries(expected.Scan(family, key, null)), Entries(snapshot.Scan(family, key, null)));
                Assert.Equal(Entries(expected.Scan(family, [], key)), Entries(snapshot.ScanOnce(family, [], key)));
                Assert.Equal(model.Seek(key) ? model.Key.ToArray() : null, cursor.Seek(key) ? cursor.Key.ToArray() : null);
            }
        }
    }

    private static WriteBufferStore Open(StorePlace place, int tableBytes)
    {
        var rocks = new RocksStore(new RocksStoreOptions { Directory = place.StoreDirectory, ValueCacheBytes = 256 << 10 });
        return new WriteBufferStore(rocks, tableBytes, new FakeTimeProvider());
    }

    private static void Write(IStore store, Change[] changes)
    {
        using var batch = store.CreateBatch();
        foreach (var (kind, family, key, end, value) in changes)
        {
            if (kind == 'p')
            {
                batch.Put(family, key, value);
            }
            else if (kind == 'd')
            {
                batch.Delete(family, key);
            }
            else if (key.AsSpan().SequenceCompareTo(end) < 0)
            {
                batch.DeleteRange(family, key, end);
            }
        }

        store.Write(batch);
    }

    private static void Put(IStore store, int first, int count) =>
        Write(store, [.. Enumerable.Range(first, count).Select(static number => new Change('p', Family.Latest, Bytes(number), [], Bytes(number)))]);

    private static bool Has(IStore store, int number)
    {
        using var snapshot = store.Snapshot();
        return Value(snapshot, Family.Latest, Bytes(number)) is not null;
    }

    private static string? Value(IStoreSnapshot snapshot, Family family, byte[] key) => snapshot.Read(family, key, 0, static (value, _) => Convert.ToHexString(value));

    /// <summary>Returns all of a cursor's entries, and disposes of it.</summary>
    private static List<(string Key, string Value)> Entries(IStoreCursor cursor)
    {
        using var walked = cursor;
        var entries = new List<(string, string)>();
        while (cursor.MoveNext())
        {
            entries.Add((Convert.ToHexString(cursor.Key), Convert.ToHexString(cursor.Value)));
        }

        return entries;
    }

    private static byte[] Bytes(long number)
    {
        var bytes = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64BigEndian(bytes, number);
        return bytes;
    }

    /// <summary>A put (p), a deletion (d), or the deletion of the range from its key to its end (r).</summary>
    private sealed record Change(char Kind, Family Family, byte[] Key, byte[] End, byte[] Value);
}
