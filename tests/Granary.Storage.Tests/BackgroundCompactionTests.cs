using Granary.Storage.Stores;
using Granary.Storage.Stores.Rocks;

namespace Granary.Storage.Tests;

/// <summary>A store that defers its compactions leaves its files unchanged.</summary>
public sealed class BackgroundCompactionTests
{
    // Twice as many files as RocksDB allows before it compacts them.
    private const int Files = 8;

    [Fact]
    public void Files_are_rewritten_once_rewriting_is_enabled()
    {
        using var place = new StorePlace(onDisk: true);
        var options = new RocksStoreOptions { Directory = place.StoreDirectory, CompactsImmediately = false };
        using (var filled = new RocksStore(options))
        {
            for (var i = 0; i < Files; i++)
            {
                using var batch = filled.CreateBatch();
                batch.Put(Family.Latest, "a"u8, [(byte)i]);
                batch.Put(Family.Latest, "z"u8, [(byte)i]);
                filled.Write(batch);
                filled.Flush();
            }
        }

        var before = Tables(place);
        Assert.Equal(Files, before.Length);
        using var store = new RocksStore(options);
        store.Verify();
        Assert.Equal(before, Tables(place));

        store.BeginCompactions();
        Assert.True(SpinWait.SpinUntil(() => Tables(place).Length < Files, Generous), "no file was rewritten");
        using var snapshot = store.Snapshot();
        Assert.Equal("7", snapshot.Read(Family.Latest, "a"u8, 0, static (value, _) => value[0].ToString(System.Globalization.CultureInfo.InvariantCulture)));
    }

    [Fact]
    public async Task A_store_that_is_closed_while_its_files_are_rewritten_is_closed_then()
    {
        using var place = new StorePlace(onDisk: true);
        var options = new RocksStoreOptions { Directory = place.StoreDirectory };
        var store = new RocksStore(options);
        var value = new byte[1 << 20];
        for (var i = 0; i < 100; i++)
        {
            Random.Shared.NextBytes(value);
            using var batch = store.CreateBatch();
            batch.Put(Family.History, [(byte)i], value);
            store.Write(batch);
        }

        var rewriting = Task.Run(() => store.Reclaim(Family.History), TestContext.Current.CancellationToken);
        SpinWait.SpinUntil(() => rewriting.IsCompleted || store.Statistics.RunningCompactionsCount > 0, Generous);
        store.Dispose();

        // No other instance may have the store open.
        new RocksStore(options).Dispose();
        await rewriting;
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_rewrite_of_a_large_family_needs_space_for_only_a_part_of_it()
    {
        const int Mebibytes = 720;
        using var place = new StorePlace(onDisk: true);
        using var store = new RocksStore(new RocksStoreOptions { Directory = place.StoreDirectory });
        var (random, value) = (new Random(1), new byte[1 << 20]);
        for (var i = 0; i < Mebibytes; i++)
        {
            random.NextBytes(value);
            using var batch = store.CreateBatch();
            batch.Put(Family.Latest, [(byte)(i >> 8), (byte)i], value);
            store.Write(batch);
        }

        store.Reclaim(Family.Latest);
        var before = DiskBytes();
        var peak = before;
        var rewriting = Task.Run(() => store.Reclaim(Family.Latest), TestContext.Current.CancellationToken);
        while (!rewriting.IsCompleted)
        {
            peak = Math.Max(peak, DiskBytes());
            await Task.WhenAny(rewriting, Task.Delay(10, TestContext.Current.CancellationToken));
        }

        await rewriting;

        // The files of one job may be deleted only after the next has started.
        Assert.InRange(peak - before, 1, 2 * RocksSetup.MaxCompactionBytes);

        long DiskBytes() =>
            Tables(place).Select(static path => new FileInfo(path)).Where(static file => file.Exists).Sum(static file => file.Length);
    }

    private static string[] Tables(StorePlace place) => [.. Directory.GetFiles(place.StoreDirectory, "*.sst").Order(StringComparer.Ordinal)];
}
