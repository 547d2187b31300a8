using System.Globalization;
using System.Text;
using Granary.Storage.Stores;
using Granary.Storage.Stores.Rocks;

namespace Granary.Storage.Tests;

/// <summary>How much a lookup reads from files when the table's key metadata is far larger than the cache.</summary>
public sealed class LookupCostTests
{
    private const int Keys = 1_000_000;
    private const int Lookups = 2000;

    [Theory]
    [InlineData(Family.Latest, 1)]
    [InlineData(Family.Events, 300)]
    [InlineData(Family.History, 30)]
    public void A_lookup_reads_blocks_and_no_filter_or_index_of_a_whole_file(Family family, int valueBytes)
    {
        using var place = new StorePlace(onDisk: true);
        using var store = new RocksStore(new RocksStoreOptions { Directory = place.StoreDirectory, BlockCacheBytes = 8 << 20 });
        var value = new byte[valueBytes];
        for (var i = 0; i < Keys;)
        {
            using var batch = store.CreateBatch();
            for (var end = i + 10_000; i < end; i++)
            {
                batch.Put(family, Key(i), value);
            }

            store.Write(batch);
        }

        store.Flush();
        store.Reclaim(family);
        using var snapshot = store.Snapshot();
        var before = BytesRead();
        for (var i = 0; i < Lookups; i++)
        {
            var key = Key((int)(i * 7919L % Keys));
            if (family == Family.History)
            {
                // A lookup in this family knows only a lower bound for its key.
                using var cursor = snapshot.Scan(family, key, null);
                Assert.True(cursor.MoveNext());
            }
            else
            {
                Assert.NotNull(snapshot.Read(family, key, 0, static (_, _) => string.Empty));
            }
        }

        var perLookup = (BytesRead() - before) / Lookups;
        TestContext.Current.SendDiagnosticMessage($"{perLookup} bytes for a lookup");
        Assert.InRange(perLookup, 1, 64 << 10);
    }

    [Fact]
    public void A_lookup_in_history_reads_no_block_of_a_file_that_lacks_its_key()
    {
        const int Versions = 2000;
        using var place = new StorePlace(onDisk: true);
        using var store = new RocksStore(new RocksStoreOptions { Directory = place.StoreDirectory });
        using var batch = store.CreateBatch();
        for (var i = 0; i < Versions; i++)
        {
            batch.Put(Family.History, Key(2 * i), NumberedValues.Value(i, 1000));
        }

        store.Write(batch);
        store.Flush();
        using var snapshot = store.Snapshot();
        var before = BytesRead();
        for (var i = 0; i < Versions; i++)
        {
            Assert.Null(snapshot.Read(Family.History, Key((2 * i) + 1), 0, static (_, _) => string.Empty));
        }

        // The filter has false positives.
        Assert.InRange((BytesRead() - before) / Versions, 0, 250);
    }

    private static byte[] Key(int number) => Encoding.ASCII.GetBytes(number.ToString("D9", CultureInfo.InvariantCulture));

    // A lookup reads on its caller's thread.
    private static long BytesRead() =>
        long.Parse(File.ReadLines("/proc/thread-self/io").First()["rchar:".Length..], CultureInfo.InvariantCulture);
}
