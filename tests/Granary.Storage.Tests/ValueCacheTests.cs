using System.Runtime.InteropServices;
using System.Text;
using CsCheck;
using Granary.Storage.Stores;
using Granary.Storage.Stores.Caches;
using Granary.Storage.Stores.Memory;
using Granary.Storage.Stores.Rocks;

namespace Granary.Storage.Tests;

/// <summary>The cache in front of RocksDB returns what a snapshot contains, regardless of concurrent writes.</summary>
public sealed class ValueCacheTests
{
    private const long CacheBytes = 256 << 10;

    private static readonly TimeSpan Duration = TimeSpan.FromSeconds(3);

    private static readonly Gen<byte[]> SomeValue = Gen.Byte.Array[1, 700];

    [Fact]
    public void Snapshots_have_the_values_of_their_moment()
    {
        var key = Gen.Int[0, 30];
        var step = Gen.Frequency(
            (4, Gen.Select(key, SomeValue, static (key, value) => new Step('p', key, value))),
            (2, key.Select(static key => new Step('d', key, []))),
            (1, key.Select(static key => new Step('m', key, []))),
            (6, key.Select(static key => new Step('r', key, []))),
            (2, Gen.Const(new Step('s', 0, []))),
            (1, Gen.Const(new Step('c', 0, []))));
        step.Array[1, 200].Seeded().Sample(Compare, iter: Tier.Count(quick: 70, full: 200), threads: 1);
    }

    [Fact]
    public async Task Concurrent_readers_get_the_snapshot_of_exactly_one_write()
    {
        using var place = new StorePlace(onDisk: true);
        using var store = new RocksStore(new RocksStoreOptions { Directory = place.StoreDirectory, ValueCacheBytes = CacheBytes });
        Write(0);
        var deadline = DateTime.UtcNow + Duration;
        var readers = Enumerable.Range(0, 3).Select(_ => Task.Run(Read)).ToArray();
        var written = 0;
        while (DateTime.UtcNow < deadline)
        {
            Write(++written);
            if (written % 50 == 0)
            {
                store.Cache!.Resize(CacheBytes << (written % 3));
            }
        }

        Assert.True((await Task.WhenAll(readers)).Sum() > 100, "hardly anything was read");
        Assert.True(written > 100, "hardly anything was written");

        // Each write sets all keys to its number, except every tenth write, which deletes them.
        void Write(int number)
        {
            using var batch = store.CreateBatch();
            for (var key = 0; key < 20; key++)
            {
                if (number % 10 == 9)
                {
                    batch.Delete(Family.Latest, Key(key));
                }
                else
                {
                    batch.Put(Family.Latest, Key(key), BitConverter.GetBytes(number));
                }
            }

            store.Write(batch);
        }

        int Read()
        {
            var count = 0;
            var newest = 0;
            for (; DateTime.UtcNow < deadline; count++)
            {
                if (count % 10 == 0)
                {
                    store.WarmCache(TestContext.Current.CancellationToken);
                }

                using var snapshot = store.Snapshot();
                var found = Enumerable.Range(0, 40).Select(i => Number(snapshot, i % 20)).Distinct().ToList();
                Assert.True(found.Count == 1, $"one snapshot has the values of several writes: {string.Join(", ", found)}");
                Assert.True(found[0] is not { } number || number >= newest, $"write {newest} was there before, now it is {found[0]}");
                newest = found[0] ?? newest;
            }

            return count;
        }

        static int? Number(IStoreSnapshot snapshot, int key) =>
            (int?)snapshot.Read(Family.Latest, Key(key), 0, static (value, _) => (object)BitConverter.ToInt32(value));
    }

    [Fact]
    public void The_cache_grows_only_after_misses_stays_within_its_limit_and_shrinks_with_the_data()
    {
        const int Keys = 5000, ValueBytes = 400;
        using var place = new StorePlace(onDisk: true);
        using var store = new RocksStore(new RocksStoreOptions { Directory = place.StoreDirectory, ValueCacheBytes = CacheBytes });
        Enumerable.Range(0, Keys).ToList().ForEach(key => Apply(store, new Step('p', key, new byte[ValueBytes])));
        store.FitMemory(Keys * ValueBytes, maxExtraBytes: 1 << 30);
        Assert.Equal(CacheBytes, store.Cache!.CapacityBytes);

        ReadAll();
        store.FitMemory(Keys * ValueBytes, maxExtraBytes: 2 * CacheBytes);
        Assert.Equal(2 * CacheBytes, store.Cache.CapacityBytes);

        ReadAll();
        store.FitMemory(2 * Keys * ValueBytes, maxExtraBytes: 1 << 30);
        Assert.Equal(ReadAll(), ReadAll());

        store.FitMemory(liveBytes: 0, maxExtraBytes: 1 << 30);
        Assert.Equal(CacheBytes, store.Cache.CapacityBytes);

        long ReadAll()
        {
            using var snapshot = store.Snapshot();
            Assert.All(Enumerable.Range(0, Keys), key => Assert.NotNull(snapshot.Read(Family.Latest, Key(key), 0, static (_, _) => "")));
            return store.Cache.ReloadedBytes;
        }
    }

    [Fact]
    public void A_write_that_failed_leaves_nothing()
    {
        using var place = new StorePlace(onDisk: true);
        var options = new RocksStoreOptions { Directory = place.StoreDirectory, ValueCacheBytes = CacheBytes };
        using (var writable = new RocksStore(options))
        {
            Apply(writable, new Step('p', 1, [1]));
            Apply(writable, new Step('p', 2, [2]));
            writable.Flush();
        }

        using var store = new RocksStore(options with { ReadOnly = true });
        foreach (var step in (Step[])[new('p', 1, [9]), new('d', 2, []), new('p', 3, [9])])
        {
            Assert.Throws<RocksException>(() => Apply(store, step));

            // Reads as a snapshot taken after the next write would.
            Assert.False(store.Cache!.TryRead(Key(step.Key), upTo: long.MaxValue, 0, static (value, _) => value.ToArray(), out _));
        }
    }

    [Fact]
    public void Little_memory_has_the_newest_values()
    {
        const int Capacity = 4096;
        var memory = Marshal.AllocHGlobal(Capacity);
        try
        {
            Gen.Select(Gen.Int[0, 40], SomeValue, Gen.Bool).Array[1, 300].Seeded().Sample(
                steps =>
                {
                    var ring = new ValueRing(memory, Capacity);
                    var model = new Dictionary<int, byte[]>();
                    foreach (var (key, value, isRemoved) in steps)
                    {
                        // Few hashes, so that keys share them.
                        if (isRemoved)
                        {
                            ring.Remove(key % 7, Key(key));
                            model.Remove(key);
                        }
                        else if (value.Length % 2 == 0 && !Has(key))
                        {
                            var cached = Enumerable.Range(0, 41).Where(Has).ToList();
                            ring.Offer(key % 7, Key(key), value, since: value.Length);
                            model[key] = value;
                            Assert.True(cached.TrueForAll(Has), "an offer evicted an entry");
                        }
                        else
                        {
                            ring.Set(key % 7, Key(key), value, since: value.Length);
                            model[key] = value;
                            Assert.True(Has(key) || value.Length > (Capacity / 8) - 64, $"a value of {value.Length} bytes was not kept");
                        }

                        for (var other = 0; other <= 40; other++)
                        {
                            _ = Has(other);
                        }
                    }

                    bool Has(int key)
                    {
                        if (!ring.TryGet(key % 7, Key(key), out var found, out var since))
                        {
                            return false;
                        }

                        Assert.Equal(model[key], found.ToArray());
                        Assert.Equal(found.Length, since);
                        return true;
                    }
                },
                iter: 300,
                threads: 1);
        }
        finally
        {
            Marshal.FreeHGlobal(memory);
        }
    }

    [Fact]
    public void Data_that_fits_is_never_evicted_although_its_sizes_change()
    {
        const int Capacity = 1 << 20, Keys = 120;
        int[] sizes = [472, 3976, 4473, 6553, 9229, 11_276];
        var random = new Random(Seeds.Next());
        var memory = Marshal.AllocHGlobal(Capacity);
        try
        {
            var ring = new ValueRing(memory, Capacity);
            var values = new byte[Keys][];
            for (var step = 0; step < 100 * Keys; step++)
            {
                var key = step < Keys ? step : random.Next(Keys);
                values[key] = new byte[sizes[random.Next(sizes.Length)]];
                random.NextBytes(values[key]);
                if (step % 5 == 0)
                {
                    ring.Remove(key % 7, Key(key));
                    ring.Offer(key % 7, Key(key), values[key], since: step);
                }
                else
                {
                    ring.Set(key % 7, Key(key), values[key], since: step);
                }

                var other = random.Next(Math.Min(step + 1, Keys));
                Assert.True(ring.TryGet(other % 7, Key(other), out var found, out _), $"key {other} is missing at step {step}");
                Assert.True(found.SequenceEqual(values[other]));
            }
        }
        finally
        {
            Marshal.FreeHGlobal(memory);
        }
    }

    private static void Compare(Step[] steps)
    {
        using var place = new StorePlace(onDisk: true);
        using var store = new RocksStore(new RocksStoreOptions { Directory = place.StoreDirectory, ValueCacheBytes = CacheBytes });
        using var model = new MemoryStore();
        var snapshots = new List<(IStoreSnapshot Snapshot, IStoreSnapshot Expected)>();
        Open();
        foreach (var step in steps)
        {
            switch (step.Kind)
            {
                case 's':
                    Open();
                    break;
                case 'c' when snapshots.Count > 1:
                    Close(snapshots[0]);
                    snapshots.RemoveAt(0);
                    break;
                case 'p' or 'd' or 'm':
                    Apply(store, step);
                    Apply(model, step);
                    break;
                default:
                    snapshots.ForEach(pair => Assert.Equal(Value(pair.Expected, step.Key), Value(pair.Snapshot, step.Key)));
                    break;
            }
        }

        snapshots.ForEach(Close);

        void Open() => snapshots.Add((store.Snapshot(), model.Snapshot()));

        static void Close((IStoreSnapshot Snapshot, IStoreSnapshot Expected) pair)
        {
            pair.Snapshot.Dispose();
            pair.Expected.Dispose();
        }

        static byte[]? Value(IStoreSnapshot snapshot, int key) => snapshot.Read(Family.Latest, Key(key), 0, static (value, _) => value.ToArray());
    }

    private static void Apply(IStore store, Step step)
    {
        using var batch = store.CreateBatch();
        if (step.Kind == 'd')
        {
            batch.Delete(Family.Latest, Key(step.Key));
        }
        else if (step.Kind == 'm')
        {
            // Deletes some of many keys, including one that the same write puts again.
            batch.DeleteRange(Family.Latest, Key(step.Key), "key:"u8);
            batch.Put(Family.Latest, Key(1), [1]);
        }
        else
        {
            batch.Put(Family.Latest, Key(step.Key), step.Value);
        }

        store.Write(batch);
    }

    private static byte[] Key(int number) => Encoding.ASCII.GetBytes($"key {number}");

    private sealed record Step(char Kind, int Key, byte[] Value);
}
