using System.Globalization;
using System.Text;
using CsCheck;
using Granary.Mvcc.Evaluation;
using Granary.Storage.Stores;
using Granary.Storage.Stores.Memory;
using Granary.Storage.Stores.Rocks;

namespace Granary.Storage.Tests;

/// <summary>A cursor pauses among very many deleted keys, and resumes as if it had not.</summary>
public sealed class StoreCursorTests
{
    private const int Keys = 100_000;
    private const int EntriesPerPause = 32;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public void A_seek_over_very_many_deleted_keys_pauses_and_resumes()
    {
        using var place = new StorePlace(onDisk: true);
        using var store = new RocksStore(new RocksStoreOptions { Directory = place.StoreDirectory });
        PutAll(store);
        DeleteAll(store);
        using var snapshot = store.Snapshot();
        using var cursor = snapshot.Scan(Family.Latest, default, null);
        Assert.Equal(CursorMove.Paused, cursor.TryMoveNext());
        using (var left = new CancellationTokenSource())
        {
            left.Cancel();
            Assert.Throws<OperationCanceledException>(() => cursor.MoveOn(left.Token));
        }

        Assert.True(cursor.MoveOn(Cancellation));
        Assert.Equal("last", Encoding.ASCII.GetString(cursor.Key));
        Assert.Equal(CursorMove.Paused, cursor.TrySeek(Key(10)));
        Assert.True(cursor.MoveNext());
        Assert.Equal("last", Encoding.ASCII.GetString(cursor.Key));
        Assert.True(cursor.Seek(Key(10)));
        Assert.Equal("last", Encoding.ASCII.GetString(cursor.Key));
        Assert.Equal(CursorMove.End, cursor.TryMoveNext());
    }

    [Theory]
    [InlineData(CursorMove.KeyValue)]
    [InlineData(CursorMove.End)]
    public void Ascending_seeks_skip_the_entries_after_a_snapshot_only_once(CursorMove result)
    {
        using var place = new StorePlace(onDisk: true);
        using var store = new RocksStore(new RocksStoreOptions { Directory = place.StoreDirectory });
        Apply(store, new Change('p', 0, 1), number: 1);
        Apply(store, new Change('p', Keys - 1, 1), number: 1);
        using var snapshot = store.Snapshot();
        PutAll(store);
        using var cursor = snapshot.Scan(Family.Latest, default, result == CursorMove.End ? Key(Keys - 1) : null);
        Assert.Equal(CursorMove.Paused, cursor.TrySeek(Key(1)));
        Assert.Equal(result == CursorMove.KeyValue, cursor.MoveNext());

        for (var i = 2; i < Keys; i++)
        {
            Assert.Equal(result, cursor.TrySeek(Key(i)));
        }

        Assert.True(cursor.Seek(Key(0)));
        Assert.Equal(Key(0), cursor.Key);
    }

    [Fact]
    public void Files_of_deleted_keys_are_rewritten_by_themselves()
    {
        using var place = new StorePlace(onDisk: true);
        using var store = new RocksStore(new RocksStoreOptions { Directory = place.StoreDirectory });
        PutAll(store);
        store.Flush();
        DeleteAll(store);
        store.Flush();
        Assert.True(SpinWait.SpinUntil(FindsAtOnce, Generous), "the deletions are still there");

        bool FindsAtOnce()
        {
            using var snapshot = store.Snapshot();
            using var cursor = snapshot.Scan(Family.Latest, default, null);
            return cursor.TryMoveNext() == CursorMove.KeyValue;
        }
    }

    [Fact]
    public void Pauses_change_nothing_of_what_a_cursor_finds()
    {
        // Few keys, and runs of them: much is deleted, put again, hidden from a snapshot, covered by deletions of ranges.
        var key = Gen.Int[0, 400];
        var change = Gen.Frequency(
            (3, Gen.Select(key, key, static (first, count) => new Change('p', first, count))),
            (3, Gen.Select(key, key, static (first, count) => new Change('d', first, count))),
            (1, Gen.Select(key, key, static (first, count) => new Change('r', first, count))),
            (1, Gen.Const(new Change('f', 0, 0))),
            (2, Gen.Const(new Change('s', 0, 0))));
        Gen.Select(change.Array[1, 40], Gen.Int[-1, 400].Array[1, 40]).Seeded().Sample(
            static (changes, moves) => Compare(changes, moves), iter: Tier.Count(quick: 30, full: 100), threads: 1);
    }

    private static void Compare(Change[] changes, int[] moves)
    {
        using var place = new StorePlace(onDisk: true);
        using var store = new RocksStore(new RocksStoreOptions { Directory = place.StoreDirectory, EntriesPerPause = EntriesPerPause });
        using var model = new MemoryStore();
        var snapshots = new List<(IStoreSnapshot Snapshot, IStoreSnapshot Expected)>();
        for (var i = 0; i < changes.Length; i++)
        {
            var change = changes[i];
            switch (change.Kind)
            {
                case 'f':
                    store.Flush();
                    break;
                case 's':
                    snapshots.Add((store.Snapshot(), model.Snapshot()));
                    break;
                default:
                    Apply(store, change, i);
                    Apply(model, change, i);
                    break;
            }
        }

        snapshots.Add((store.Snapshot(), model.Snapshot()));
        foreach (var (snapshot, expected) in snapshots)
        {
            using (snapshot)
            using (expected)
            {
                Walk(snapshot, expected, moves);
            }
        }
    }

    private static void Apply(IStore store, Change change, int number)
    {
        using var batch = store.CreateBatch();
        var end = change.First + change.Count;
        switch (change.Kind)
        {
            case 'r':
                batch.DeleteRange(Family.Latest, Key(change.First), Key(end));
                break;
            case 'p':
                for (var key = change.First; key < end; key++)
                {
                    batch.Put(Family.Latest, Key(key), Encoding.ASCII.GetBytes(number.ToString(CultureInfo.InvariantCulture)));
                }

                break;
            default:
                for (var key = change.First; key < end; key++)
                {
                    batch.Delete(Family.Latest, Key(key));
                }

                break;
        }

        store.Write(batch);
    }

    /// <summary>Seeks to the key at each number, advances at each -1, and finally walks to the last entry.</summary>
    private static void Walk(IStoreSnapshot snapshot, IStoreSnapshot expected, int[] moves)
    {
        using var cursor = snapshot.Scan(Family.Latest, Key(5), Key(700));
        using var model = expected.Scan(Family.Latest, Key(5), Key(700));
        var isOnEntry = true;
        foreach (var move in moves)
        {
            if (move >= 0)
            {
                // Also after a pause: a new seek discards the one in progress.
                cursor.TrySeek(Key(move / 2));
                Same(cursor.Seek(Key(Math.Max(5, move))), model.Seek(Key(Math.Max(5, move))));
            }
            else if (isOnEntry)
            {
                Same(cursor.MoveOn(Cancellation), model.MoveNext());
            }
        }

        while (isOnEntry)
        {
            Same(cursor.MoveOn(Cancellation), model.MoveNext());
        }

        void Same(bool found, bool isExpected)
        {
            Assert.Equal(isExpected, found);
            isOnEntry = found;
            if (found)
            {
                Assert.Equal(model.Key.ToArray(), cursor.Key.ToArray());
                Assert.Equal(model.Value.ToArray(), cursor.Value.ToArray());
            }
        }
    }

    private static void PutAll(RocksStore store)
    {
        using var batch = store.CreateBatch();
        for (var i = 0; i < Keys; i++)
        {
            batch.Put(Family.Latest, Key(i), "v"u8);
        }

        batch.Put(Family.Latest, "last"u8, "v"u8);
        store.Write(batch);
    }

    private static void DeleteAll(RocksStore store)
    {
        using var batch = store.CreateBatch();
        for (var i = 0; i < Keys; i++)
        {
            batch.Delete(Family.Latest, Key(i));
        }

        store.Write(batch);
    }

    private static byte[] Key(int number) => Encoding.ASCII.GetBytes(number.ToString("D9", CultureInfo.InvariantCulture));

    private sealed record Change(char Kind, int First, int Count);
}
