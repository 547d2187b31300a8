using Granary.Storage.Migrations;
using Granary.Storage.Stores;
using Granary.Storage.Stores.Rocks;

namespace Granary.Storage.Tests;

/// <summary>Large values in blob files: scans, sizes, garbage and damage.</summary>
public sealed class BlobFilesTests : IDisposable
{
    private const int Keys = 200;
    private const int ValueBytes = 4096;
    private const long AllBytes = Keys * ValueBytes;

    private readonly StorePlace _place = new(onDisk: true);

    private FileInfo[] Files => new DirectoryInfo(_place.StoreDirectory).GetFiles("*.blob");

    public void Dispose() => _place.Dispose();

    [Fact]
    public void A_cursor_returns_the_values_of_its_snapshot_after_they_were_replaced_and_collected()
    {
        using var store = OpenWithBlobFiles();
        Write(store, version: 1, static _ => true);
        Write(store, version: 2, static key => key % 3 == 0, bytes: 10);
        var snapshot = store.Snapshot();
        using var cursor = snapshot.Scan(Family.Latest, [], null);
        snapshot.Dispose();

        Write(store, version: 3, static _ => true);
        store.Reclaim(Family.Latest, isThorough: true);

        for (var key = 0; key < Keys; key++)
        {
            Assert.True(cursor.MoveNext());
            Assert.Equal(key % 3 == 0 ? Value(key, 2, 10) : Value(key, 1, ValueBytes), cursor.Value.ToArray());
        }
    }

    [Fact]
    public void Existing_values_move_to_blob_files_after_a_restart_and_still_count_toward_the_size()
    {
        using (var plain = Open())
        {
            Write(plain, version: 1, static _ => true);
            plain.UseBlobFiles();
        }

        Assert.Empty(Files);
        Assert.Null(MigrationSteps.RequiredStep(_place.StoreDirectory));
        using var store = Open();
        store.Reclaim(Family.Latest);

        Assert.InRange(Files.Sum(static file => file.Length), AllBytes, 1.1 * AllBytes);
        Assert.InRange(store.SizeBytes, AllBytes, 1.1 * AllBytes);
    }

    [Fact]
    public void One_long_lived_value_in_each_file_does_not_keep_the_garbage_around_it()
    {
        using (var store = OpenWithBlobFiles())
        {
            for (var version = 0; version < 12; version++)
            {
                Write(store, version, key => key >= version);
            }

            Assert.True(SpinWait.SpinUntil(() => store.SizeBytes < 5 * AllBytes, Generous), "RocksDB has not found the garbage");
            store.HasSpaceFor = static _ => false;
            Assert.Throws<IOException>(() => store.CollectGarbage(minGarbageBytes: 0));
            store.HasSpaceFor = static _ => true;
            store.CollectGarbage(minGarbageBytes: 0);
        }

        Assert.InRange(Files.Sum(static file => file.Length), AllBytes, 1.5 * AllBytes);
    }

    [Fact]
    public void A_nearly_full_disk_gets_less_garbage_back_in_smaller_steps()
    {
        using (var store = OpenWithBlobFiles())
        {
            Write(store, version: 1, static _ => true);
            Write(store, version: 2, static key => key % 4 == 0);
            store.Reclaim(Family.Latest);

            store.HasSpaceFor = static bytes => bytes < 2 * AllBytes;
            store.CollectGarbage(minGarbageBytes: long.MaxValue);
        }

        Assert.InRange(Files.Sum(static file => file.Length), AllBytes, 1.1 * AllBytes);
    }

    [Fact]
    public void A_defragmentation_removes_even_a_single_replaced_value()
    {
        using (var store = OpenWithBlobFiles())
        {
            Write(store, version: 1, static _ => true);
            Write(store, version: 2, static key => key == 7);
            store.Reclaim(Family.Latest);
            Assert.True(IsOnDisk());
            store.Reclaim(Family.Latest, isThorough: true);
        }

        Assert.False(IsOnDisk());

        bool IsOnDisk() => Files.Any(static file => File.ReadAllBytes(file.FullName).AsSpan().IndexOf(Value(7, 1, 64)) >= 0);
    }

    [Fact]
    public void Verification_finds_a_damaged_blob()
    {
        using (var written = OpenWithBlobFiles())
        {
            Write(written, version: 1, static _ => true);
            written.Verify();
        }

        DamageBlob();

        using var store = Open();
        Assert.Throws<StoreDamagedException>(store.Verify);
    }

    [Fact]
    public void A_rewrite_that_meets_a_damaged_blob_fails_and_so_does_the_store()
    {
        using (var written = OpenWithBlobFiles())
        {
            Write(written, version: 1, static _ => true);
        }

        DamageBlob();
        using var store = Open();
        Write(store, version: 2, static key => key == 0);
        store.CheckForFailure();
        Assert.Null(store.Failure);

        for (var attempt = 0; attempt < 2; attempt++)
        {
            var failure = Assert.Throws<IOException>(() => store.Reclaim(Family.Latest, isThorough: true));
            Assert.Contains("Corruption", failure.Message, StringComparison.Ordinal);
        }

        Assert.Contains("granary check", store.Failure, StringComparison.Ordinal);
    }

    private void DamageBlob()
    {
        var path = Assert.Single(Files).FullName;
        var bytes = File.ReadAllBytes(path);
        bytes[bytes.Length / 3] ^= 1;
        File.WriteAllBytes(path, bytes);
    }

    private static byte[] Value(int key, int version, int bytes)
    {
        var value = new byte[bytes];
        new Random((version * Keys) + key).NextBytes(value);
        return value;
    }

    private static void Write(RocksStore store, int version, Func<int, bool> isWritten, int bytes = ValueBytes)
    {
        using var batch = store.CreateBatch();
        foreach (var key in Enumerable.Range(0, Keys).Where(isWritten))
        {
            batch.Put(Family.Latest, [(byte)key], Value(key, version, bytes));
        }

        store.Write(batch);
        store.Flush();
    }

    private RocksStore Open() => new(new RocksStoreOptions { Directory = _place.StoreDirectory, ValueCacheBytes = 8 << 20 });

    private RocksStore OpenWithBlobFiles()
    {
        var store = Open();
        store.UseBlobFiles();
        return store;
    }
}
