using Granary.Storage.Scans;
using Granary.Storage.Stores;
using Granary.Storage.Stores.Rocks;
using static Granary.Storage.Tests.NumberedValues;

namespace Granary.Storage.Tests;

/// <summary>Reads of a store whose caches are empty at first, with values in table files and in blob files.</summary>
public sealed class ReadModeTests : IDisposable
{
    private const int Keys = 2000;
    private const int Small = 1500;
    private const int Large = 2100;

    private readonly StorePlace _place = new(onDisk: true);

    public void Dispose() => _place.Dispose();

    [Theory]
    [InlineData(Small)]
    [InlineData(Large)]
    public void A_read_from_the_caches_fails_where_they_end(int bytes)
    {
        using var store = OpenCold(bytes);
        using var snapshot = store.Snapshot();
        Scan(snapshot, 50, bytes);

        using var scope = new ReadScope(ReadMode.CachedOnly);
        Scan(snapshot, 50, bytes);
        Assert.Throws<ColdReadException>(() => Scan(snapshot, 100, bytes));
        Assert.Throws<ColdReadException>(() => Read(snapshot, 100));
        Assert.Throws<ColdReadException>(() => Read(snapshot, Keys - 1));
    }

    [Theory]
    [InlineData(Small)]
    [InlineData(Large)]
    public void A_cursor_that_started_from_the_caches_continues_from_disk(int bytes)
    {
        using var store = OpenCold(bytes);
        using var snapshot = store.Snapshot();
        Scan(snapshot, 50, bytes);

        using var cursor = Start();
        Expect(cursor, 20, Keys, bytes);
        Assert.False(cursor.MoveNext());

        IStoreCursor Start()
        {
            using var scope = new ReadScope(ReadMode.CachedOnly);
            var started = snapshot.Scan(Family.Latest, [], null);
            Expect(started, 0, 20, bytes);
            return started;
        }
    }

    [Fact]
    public void A_scan_does_not_evict_written_values_even_through_later_writes()
    {
        using var store = OpenCold(Large);
        Write(store, 40, Large, first: Keys);
        using (var snapshot = store.Snapshot())
        using (new ReadScope(ReadMode.Scan))
        {
            Scan(snapshot, Keys, Large);
            Assert.All(Enumerable.Range(0, Keys), key => Assert.Equal(Value(key, Large), Read(snapshot, key)));
        }

        Write(store, 40, Large, first: Keys + 40);

        Assert.All(Enumerable.Range(Keys, 80), key =>
            Assert.True(store.Cache!.TryRead(Key(key), long.MaxValue, 0, static (_, _) => "", out _)));
    }

    [Fact]
    public void A_bulk_scan_neither_fills_the_value_cache_nor_makes_it_grow()
    {
        using var store = OpenCold(Large);
        using var snapshot = store.Snapshot();
        using var scope = new ReadScope(ReadMode.Bulk);

        Scan(snapshot, Keys, Large);

        Assert.Equal((0, 0), (store.Cache!.LiveBytes, store.Cache.ReloadedBytes));
    }

    [Theory]
    [InlineData(1 << 20)]
    [InlineData(256 << 20)]
    public void A_reader_gets_a_blob_without_a_copy_whether_or_not_it_fits_the_cache(int cacheBytes)
    {
        const int Bytes = 200_000;
        using var store = new RocksStore(new RocksStoreOptions { Directory = _place.StoreDirectory, ValueCacheBytes = cacheBytes });
        store.UseBlobFiles();
        Write(store, 1, Bytes);
        store.Flush();
        using var snapshot = store.Snapshot();
        using var cursor = snapshot.Scan(Family.Latest, [], null);
        Assert.True(cursor.MoveNext());
        var length = 0;

        var before = GC.GetAllocatedBytesForCurrentThread();
        cursor.ReadValue(value => length = value.Length);

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, Bytes / 2);
        Assert.Equal(Bytes, length);
    }

    [Fact]
    public void Blobs_are_read_in_batches()
    {
        using var store = OpenCold(Large);
        using var snapshot = store.Snapshot();
        using var cursor = snapshot.Scan(Family.Latest, [], null);
        Expect(cursor, 0, 100, Large);

        using var scope = new ReadScope(ReadMode.CachedOnly);
        Expect(cursor, 100, 110, Large);
    }

    [Fact]
    public void A_cursor_can_seek_within_and_out_of_a_batch_of_blobs()
    {
        using var store = OpenCold(Large);
        using var snapshot = store.Snapshot();
        using var cursor = snapshot.Scan(Family.Latest, [], null);
        using var scope = new ReadScope(ReadMode.Bulk);
        foreach (var key in (int[])[500, 545, 540, 3, 1900])
        {
            Assert.True(cursor.Seek(Key(key)));
            Expect(cursor, key + 1, key + 40, Large);
        }
    }

    [Fact]
    public void A_damaged_blob_fails_only_the_scan_that_reaches_it()
    {
        OpenCold(Large).Dispose();
        var path = Assert.Single(Directory.GetFiles(_place.StoreDirectory, "*.blob"));
        var bytes = File.ReadAllBytes(path);
        bytes[bytes.AsSpan().IndexOf(Value(100, 16))] ^= 1;
        File.WriteAllBytes(path, bytes);
        using var store = Open();
        using var snapshot = store.Snapshot();
        using var cursor = snapshot.Scan(Family.Latest, [], null);

        Expect(cursor, 0, 100, Large);
        Assert.Throws<RocksException>(() => Expect(cursor, 100, 101, Large));
    }

    private static void Scan(IStoreSnapshot snapshot, int count, int bytes)
    {
        using var cursor = snapshot.Scan(Family.Latest, [], null);
        Expect(cursor, 0, count, bytes);
    }

    private static void Expect(IStoreCursor cursor, int first, int end, int bytes)
    {
        for (var key = first; key < end; key++)
        {
            var expected = Value(key, bytes);
            var isEqual = false;
            Assert.True(cursor.MoveNext(), $"key {key}");
            cursor.ReadValue(value => isEqual = value.SequenceEqual(expected));
            Assert.True(isEqual && cursor.Value.SequenceEqual(expected), $"key {key}");
        }
    }

    private RocksStore Open() => new(new RocksStoreOptions { Directory = _place.StoreDirectory, ValueCacheBytes = 2 << 20 });

    private RocksStore OpenCold(int bytes)
    {
        using (var store = Open())
        {
            store.UseBlobFiles();
            Write(store, Keys, bytes);
            store.Flush();
        }

        return Open();
    }
}
