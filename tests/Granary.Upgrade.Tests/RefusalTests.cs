using System.Buffers.Binary;
using System.Runtime.InteropServices;
using Granary.Files;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Stores;
using Granary.Storage.Stores.Rocks;

namespace Granary.Upgrade.Tests;

/// <summary>Data that this build cannot open is refused, and no file or directory changes: neither its content nor its modification time.</summary>
public sealed class RefusalTests
{
    private const string Newer = "was written by a newer release";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private static Fixture Current => Fixture.All.Last(static fixture => fixture is { Format: StoreFormat.Current, Name: Fixture.Stopped });

    [Theory]
    [InlineData(StoreFormat.Newest + 1, Newer)]
    [InlineData(2, "only unreleased builds wrote")]
    [InlineData(3, "only unreleased builds wrote")]
    [InlineData(4, "only unreleased builds wrote")]
    public async Task An_unsupported_store_format_is_refused(int format, string reason)
    {
        await using var data = DataCopy.Of(Current);
        SetStoreFormat(data, format);
        await AssertHostRefuses(data, reason, $"store format {format}");
    }

    [Fact]
    public async Task A_newer_replica_of_the_postgres_engine_is_refused_before_the_database_is_contacted()
    {
        string[] flags = ["--engine=postgres", $"--postgres=Host=127.0.0.1;Port={LoopbackPorts.Take()}", $"--listen-peer-urls=http://127.0.0.1:{LoopbackPorts.Take()}"];
        await using var data = DataCopy.Of(Fixture.All.Last(static fixture => fixture.Name == Fixture.Postgres), flags);
        SetStoreFormat(data, StoreFormat.Newest + 1);
        await AssertHostRefuses(data, Newer);
    }

    [Fact]
    public async Task A_migration_is_refused_while_the_upgrade_is_held()
    {
        await using var data = DataCopy.Of(DataCopy.Format1Killed, [.. FixtureFlags.Embedded, "--hold-upgrade=true"]);
        await AssertHostRefuses(data, "needs a migration", "--hold-upgrade");
    }

    [Fact]
    public async Task An_unknown_column_family_is_refused()
    {
        await using var data = DataCopy.Of(Current);
        AddColumnFamily(data, "indexes");
        await AssertHostRefuses(data, Newer, "column family \"indexes\"");
    }

    [Fact]
    public async Task A_newer_log_segment_is_refused()
    {
        await using var data = DataCopy.Of(Current);
        using (var segment = File.OpenHandle(Directory.GetFiles(data.Migration.Log, "*.segment").Max()!, access: FileAccess.ReadWrite))
        {
            // The checksum at offset 8 covers the header with that field zeroed. The version follows it.
            var header = new byte[4096];
            RandomAccess.Read(segment, header, 0);
            BinaryPrimitives.WriteUInt32LittleEndian(header.AsSpan(8), 0);
            BinaryPrimitives.WriteUInt32LittleEndian(header.AsSpan(12), 2);
            BinaryPrimitives.WriteUInt32LittleEndian(header.AsSpan(8), Crc32C.Compute(header));
            RandomAccess.Write(segment, header, 0);
        }

        await AssertHostRefuses(data, Newer, "log segment format 2");
    }

    [Fact]
    public async Task The_commands_refuse_a_newer_directory_with_another_layout()
    {
        await using var data = DataCopy.Of(Current);
        SetStoreFormat(data, StoreFormat.Newest + 1);
        AddColumnFamily(data, "indexes");
        File.Move(Path.Combine(data.Root, "lock"), Path.Combine(data.Root, "lock-2"));
        var before = DataCopy.Fingerprint(data.Root);

        var (exitCode, said) = await data.Server.StartExpectingRefusal(Cancellation);
        var check = await Tool.Granary(Cancellation, "check", data.Root);

        Assert.Equal((1, 1), (exitCode, check.ExitCode));
        Assert.All([said, check.Error], static message => Assert.Contains($"{Newer} of Granary: it has store format", message, StringComparison.Ordinal));
        Assert.Equal(before, DataCopy.Fingerprint(data.Root));
    }

    [Fact]
    public async Task Check_explains_that_an_earlier_format_must_be_migrated_first()
    {
        await using var data = DataCopy.Of(DataCopy.Format1Killed);
        var before = DataCopy.Fingerprint(data.Root);

        var check = await Tool.Granary(Cancellation, "check", data.Root);

        Assert.Equal(1, check.ExitCode);
        Assert.Contains(
            $"Start `granary serve --data-dir {GranaryProgram.AsPrinted(data.Root)}` once", check.Error, StringComparison.Ordinal);
        Assert.Equal(before, DataCopy.Fingerprint(data.Root));
    }

    [Fact]
    public async Task A_store_behind_a_symbolic_link_is_not_migrated_to_another_disk()
    {
        await using var data = DataCopy.Of(DataCopy.Format1Killed);
        var elsewhere = Path.Combine(data.Server.Home, "elsewhere");
        Directory.Move(data.Migration.Store, elsewhere);
        Directory.CreateSymbolicLink(data.Migration.Store, elsewhere);

        var refusal = await Assert.ThrowsAsync<InvalidOperationException>(() => data.StartHost(Cancellation));

        Assert.Contains("symbolic link", refusal.Message, StringComparison.Ordinal);
        Assert.Equal(1, StoredState.Of(data.Root).Format);
    }

    [Fact]
    [Needs(Need.Mounts)]
    public async Task A_store_that_is_a_mount_point_is_refused_before_it_is_copied()
    {
        await using var data = DataCopy.Of(DataCopy.Format1Killed);
        var elsewhere = Path.Combine(data.Server.Home, "elsewhere");
        Directory.Move(data.Migration.Store, elsewhere);
        using var disk = SmallDisk.Over(Directory.CreateDirectory(data.Migration.Store).FullName, mebibytes: 64);
        Array.ForEach(Directory.GetFiles(elsewhere), file => File.Copy(file, Path.Combine(data.Migration.Store, Path.GetFileName(file))));

        var refusal = await Assert.ThrowsAsync<InvalidOperationException>(() => data.StartHost(Cancellation));

        Assert.Contains("mount point", refusal.Message, StringComparison.Ordinal);
        Assert.Equal("store", data.Layout);
    }

    [Fact]
    public async Task A_swap_that_a_newer_release_began_is_not_completed()
    {
        await using var data = DataCopy.Of(Current);
        await using var newer = DataCopy.Of(Current);
        SetStoreFormat(newer, StoreFormat.Newest + 1);
        Directory.CreateDirectory(data.Migration.Work);
        Directory.Move(data.Migration.Store, Path.Combine(data.Migration.Work, "old"));
        Directory.Move(newer.Migration.Store, Path.Combine(data.Migration.Work, "new"));
        await AssertHostRefuses(data, Newer);
    }

    [Fact]
    public async Task Other_files_in_the_migration_directory_are_not_deleted()
    {
        await using var data = DataCopy.Of(Current);
        await File.WriteAllTextAsync(
            Path.Combine(Directory.CreateDirectory(data.Migration.Work).FullName, "backup.db"), "an operator's file", Cancellation);
        await AssertHostRefuses(data, "reserved for migrations", "backup.db");
    }

    private static async Task AssertHostRefuses(DataCopy data, params string[] reasons)
    {
        var before = DataCopy.Fingerprint(data.Root);
        var refusal = await Assert.ThrowsAsync<InvalidOperationException>(() => data.StartHost(Cancellation));
        Assert.All(reasons, reason => Assert.Contains(reason, refusal.Message, StringComparison.Ordinal));
        Assert.Equal(before, DataCopy.Fingerprint(data.Root));
    }

    private static void SetStoreFormat(DataCopy data, int format)
    {
        using var store = new RocksStore(new RocksStoreOptions { Directory = data.Migration.Store });
        using var batch = store.CreateBatch();
        batch.Put(Family.Meta, "state"u8, [(byte)format]);
        store.Write(batch);
        store.Flush();
    }

    // The product has no call that creates a family it does not know.
    private static void AddColumnFamily(DataCopy data, string name)
    {
        string[] names = ["default", "latest", "history", "events", "leases", "leasekeys", "auth", name];
        var namePointers = Array.ConvertAll(names, Marshal.StringToCoTaskMemUTF8);
        var path = Marshal.StringToCoTaskMemUTF8(data.Migration.Store);
        var families = new nint[names.Length];
        var options = rocksdb_options_create();
        rocksdb_options_set_create_missing_column_families(options, 1);
        nint error = 0;
        var database = rocksdb_open_column_families(options, path, names.Length, namePointers, [.. names.Select(_ => options)], families, ref error);
        Assert.Null(Marshal.PtrToStringUTF8(error));
        Array.ForEach(families, rocksdb_column_family_handle_destroy);
        rocksdb_close(database);
        rocksdb_options_destroy(options);
        Array.ForEach([path, .. namePointers], Marshal.FreeCoTaskMem);
    }

    [DllImport("rocksdb")]
    private static extern nint rocksdb_options_create();

    [DllImport("rocksdb")]
    private static extern void rocksdb_options_set_create_missing_column_families(nint options, byte value);

    [DllImport("rocksdb")]
    private static extern nint rocksdb_open_column_families(nint options, nint path, int count, nint[] names, nint[] familyOptions, [Out] nint[] families, ref nint error);

    [DllImport("rocksdb")]
    private static extern void rocksdb_column_family_handle_destroy(nint family);

    [DllImport("rocksdb")]
    private static extern void rocksdb_close(nint database);

    [DllImport("rocksdb")]
    private static extern void rocksdb_options_destroy(nint options);
}
