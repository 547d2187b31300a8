using Granary.Storage.Replicas;
using Granary.Storage.Stores;
using Granary.Storage.Stores.Caches;
using Granary.Storage.Stores.Rocks;
using Granary.Storage.Stores.WriteBuffer;
using Microsoft.Extensions.Time.Testing;
using static Granary.Storage.Tests.NumberedValues;

namespace Granary.Storage.Tests;

/// <summary>A store's memory follows its data and its load.</summary>
public sealed class StoreMemoryTests : IDisposable
{
    private const int Mebibyte = 1 << 20;

    private readonly StorePlace _place = new(onDisk: true);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _place.Dispose();

    [Fact]
    public void Each_burst_grows_the_tables_and_an_idle_store_releases_them_and_its_memtables()
    {
        var time = new FakeTimeProvider();
        var store = Open(Mebibyte);
        var buffer = new WriteBufferStore(store, 4 * Mebibyte, time);
        using var replica = new Replica(buffer);
        replica.Sizes.Scan(Cancellation);
        using var upkeep = new MemoryUpkeep(replica, buffer, store, maxExtraBytes: 0, time);
        Assert.True(IsSmall());

        for (var burst = 0; burst < 2; burst++)
        {
            Write(buffer, 4000, 1000, first: burst * 4000);
            Assert.True(burst > 0 || buffer.TableBytes == 4 * Mebibyte);
            Assert.True(SpinWait.SpinUntil(IsSmallLater, Generous));
        }

        using var snapshot = buffer.Snapshot();
        Assert.All(Enumerable.Range(0, 8000), key => Assert.NotNull(Read(snapshot, key)));

        bool IsSmall() => buffer.TableBytes < Mebibyte && buffer.UnflushedBytes < 3 * Mebibyte;

        bool IsSmallLater()
        {
            time.Advance(TimeSpan.FromSeconds(1));
            return IsSmall();
        }
    }

    [Theory]
    [InlineData(false, Mebibyte / 4)]
    [InlineData(true, 4 * Mebibyte)]
    public void Slow_writes_after_a_burst_shrink_the_tables_except_in_a_bulk_load(bool isBulkLoad, int tableBytes)
    {
        var time = new FakeTimeProvider();
        using var store = Open(cacheBytes: 0);
        using var buffer = new WriteBufferStore(store, 4 * Mebibyte, time) { IsBulkLoad = isBulkLoad };
        Write(buffer, 4000, 1000);
        Assert.Equal(4 * Mebibyte, buffer.TableBytes);

        for (var second = 0; second < 100; second++)
        {
            time.Advance(TimeSpan.FromSeconds(1));
            Write(buffer, 100, 1000);
        }

        Assert.Equal(tableBytes, buffer.TableBytes);
    }

    [Fact]
    public void Memtables_are_released_under_writes_only_at_a_low_rate()
    {
        using var store = Open(Mebibyte);
        Assert.False(IsDueAfter(values: 10));
        Assert.False(IsDueAfter(values: 90));
        Assert.True(IsDueAfter(values: 1));
        Assert.False(store.IsReleaseDue(liveBytes: 100 * Mebibyte));

        store.ReleaseMemory(liveBytes: Mebibyte);

        Assert.False(IsDueAfter(values: 1));

        bool IsDueAfter(int values)
        {
            Write(store, values, 100_000);
            store.FitMemory(liveBytes: Mebibyte, maxExtraBytes: 0);
            return store.IsReleaseDue(liveBytes: Mebibyte);
        }
    }

    [Fact]
    public void The_memtables_of_a_small_store_are_flushed_early()
    {
        using var store = Open(Mebibyte);
        store.FitMemory(liveBytes: Mebibyte, maxExtraBytes: 0);

        Write(store, 200, 100_000);

        Assert.True(SpinWait.SpinUntil(() => store.LiveFiles(Family.Latest).Count > 0, Generous));
    }

    [Fact]
    public void Short_lived_keys_do_not_fill_the_value_cache()
    {
        using var cache = new ValueCache(48 * Mebibyte);
        for (var key = 0; key < 20_000; key++)
        {
            cache.Put(Key(key), new byte[500], write: key);
            cache.Delete(Key(key), write: key);
        }

        Assert.InRange(cache.GarbageBytes, 0, Mebibyte);
    }

    [Fact]
    public void A_resize_keeps_the_entries()
    {
        using var store = Open(2 * Mebibyte);
        Write(store, 1000, 200);

        store.Cache!.Resize(8 * Mebibyte);

        Assert.Equal(0, ReloadedByReading(store, 1000));
    }

    [Fact]
    public void A_grown_cache_is_warmed_only_if_the_data_fits()
    {
        using var store = Open(Mebibyte / 4);
        Write(store, 5000, 200);
        ReloadedByReading(store, 5000);
        Assert.False(store.FitMemory(liveBytes: 4 * Mebibyte, maxExtraBytes: Mebibyte));

        ReloadedByReading(store, 5000);
        Assert.True(store.FitMemory(liveBytes: 4 * Mebibyte, maxExtraBytes: 100 * Mebibyte));
        store.WarmCache(Cancellation);

        Assert.Equal(0, ReloadedByReading(store, 5000));
    }

    private static long ReloadedByReading(RocksStore store, int count)
    {
        using var snapshot = store.Snapshot();
        Assert.All(Enumerable.Range(0, count), key => Assert.Equal(Value(key, 200), Read(snapshot, key)));
        return store.Cache!.ReloadedBytes;
    }

    private RocksStore Open(long cacheBytes) => new(new() { Directory = _place.StoreDirectory, ValueCacheBytes = cacheBytes });
}
