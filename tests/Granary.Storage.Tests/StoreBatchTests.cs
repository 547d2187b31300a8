using CsCheck;
using Granary.Storage.Stores;
using Granary.Storage.Stores.Memory;
using Granary.Storage.Stores.Rocks;

namespace Granary.Storage.Tests;

/// <summary>RocksDB receives a batch's operations in a different order than they were added, with the same result.</summary>
public sealed class StoreBatchTests
{
    private static readonly Family[] Some = [Family.Latest, Family.History, Family.Meta];

    [Fact]
    public void A_batch_comes_to_what_its_writes_come_to_one_after_the_other()
    {
        var key = Gen.Byte[97, 102].Array[1, 3];
        var write = Gen.Select(Gen.Int[0, Some.Length - 1].Select(static i => Some[i]), Gen.Frequency((10, Gen.Const('p')), (5, Gen.Const('d')), (1, Gen.Const('r'))), key, key, Gen.Byte.Array[0, 300]);
        write.Array[0, 60].Array[1, 8].Seeded().Sample(
            batches =>
            {
                using var place = new StorePlace(onDisk: true);
                using var store = new RocksStore(new RocksStoreOptions { Directory = place.StoreDirectory });
                using var model = new MemoryStore();
                using var batch = store.CreateBatch();
                using var expected = model.CreateBatch();
                foreach (var writes in batches)
                {
                    foreach (var (family, kind, start, end, value) in writes)
                    {
                        Add(batch, family, kind, start, end, value);
                        Add(expected, family, kind, start, end, value);
                    }

                    store.Write(batch);
                    model.Write(expected);
                    Assert.All(Some, family => Assert.Equal(Content(model, family), Content(store, family)));
                }
            },
            iter: 100,
            threads: 1);
    }

    private static void Add(IStoreBatch batch, Family family, char kind, byte[] start, byte[] end, byte[] value)
    {
        switch (kind)
        {
            case 'p':
                batch.Put(family, start, value);
                break;
            case 'd':
                batch.Delete(family, start);
                break;
            case 'r' when start.AsSpan().SequenceCompareTo(end) < 0:
                batch.DeleteRange(family, start, end);
                break;
        }
    }

    private static List<(string Key, string Value)> Content(IStore store, Family family)
    {
        using var snapshot = store.Snapshot();
        using var cursor = snapshot.Scan(family, default, end: null);
        var found = new List<(string, string)>();
        while (cursor.MoveNext())
        {
            found.Add((Convert.ToHexString(cursor.Key), Convert.ToHexString(cursor.Value)));
        }

        return found;
    }
}
