using System.Security.Cryptography;
using Google.Protobuf;
using Granary.Protos;
using Granary.Storage.Replicas;
using Granary.Storage.Stores;
using Granary.Storage.Stores.Rocks;
using Granary.TestSupport;

namespace Granary.Storage.Tests;

/// <summary>What can keep the bytes of a deleted entry in RocksDB's files, and which compactions leave something to erase.</summary>
public sealed class ErasureTests : IDisposable
{
    private readonly StorePlace _place = new(onDisk: true);
    private readonly byte[] _secret = RandomNumberGenerator.GetBytes(32);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private List<string> FilesWithSecret => FileSearch.Containing(_place.StoreDirectory, _secret);

    public void Dispose() => _place.Dispose();

    [Fact]
    public void A_key_that_was_the_boundary_of_a_table_file_leaves_the_manifest()
    {
        using var store = Open();
        Write(store, batch => batch.Put(Family.Latest, _secret, []));
        Write(store, batch => batch.Delete(Family.Latest, _secret));
        Assert.Contains(FilesWithSecret, static name => name.StartsWith("MANIFEST", StringComparison.Ordinal));

        store.Erase(Cancellation);

        Assert.Empty(FilesWithSecret);
    }

    [Fact]
    public void A_value_leaves_a_blob_file_whose_other_values_are_live()
    {
        using var store = Open();
        store.UseBlobFiles();
        var live = RandomNumberGenerator.GetBytes(100_000);
        Write(store, batch =>
        {
            batch.Put(Family.Latest, "live"u8, live);
            batch.Put(Family.Latest, "secret"u8, [.. _secret, .. RandomNumberGenerator.GetBytes(4096)]);
        });
        Write(store, static batch => batch.Delete(Family.Latest, "secret"u8));
        Assert.EndsWith(".blob", Assert.Single(FilesWithSecret), StringComparison.Ordinal);

        store.Erase(Cancellation);

        Assert.Empty(FilesWithSecret);
        using var snapshot = store.Snapshot();
        Assert.Equal(live, snapshot.Read(Family.Latest, "live"u8, 0, static (value, _) => value.ToArray()));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void An_erasure_fails_while_a_reader_keeps_the_value_or_its_file(bool isCursorAfterDeletion)
    {
        using var store = Open(readerTimeout: TimeSpan.Zero);
        Write(store, batch => batch.Put(Family.Latest, "key"u8, _secret));
        using var before = isCursorAfterDeletion ? null : store.Snapshot();
        Write(store, static batch => batch.Put(Family.Latest, "key"u8, []));
        using var after = store.Snapshot();
        using var cursor = isCursorAfterDeletion ? after.Scan(Family.Latest, [], null) : null;
        cursor?.MoveNext();

        var failure = Assert.Throws<IOException>(() => store.Erase(Cancellation));

        Assert.Contains("earlier state", failure.Message, StringComparison.Ordinal);
        Assert.NotEmpty(FilesWithSecret);
    }

    [Fact]
    public void Only_a_compaction_that_removes_a_version_or_a_deleted_key_leaves_something_to_erase()
    {
        const string Heartbeat = "orleans/shop/membership/alive/silo";
        const string Checkpoint = "orleans/granary/streams/checkpoints/invoice/orders/0";
        using var replica = new Replica(_place.Open());
        var history = new History(replica);

        Assert.Equal(new CompactionProgress(5, -1), CompactAfter(Put(Checkpoint), Put(Checkpoint), Put(Heartbeat), Put(Heartbeat)));
        Assert.Equal(new CompactionProgress(8, 8), CompactAfter(Put("a"), Put("a"), Put("b")));
        Assert.Equal(new CompactionProgress(9, 8), CompactAfter(Put("d")));
        Assert.Equal(new CompactionProgress(10, 10), CompactAfter(new DeleteRangeRequest { Key = ByteString.CopyFromUtf8("a") }));

        // The event of that deletion has stayed until now.
        Assert.Equal(new CompactionProgress(11, 11), CompactAfter(Put("e")));

        static PutRequest Put(string key) => new() { Key = ByteString.CopyFromUtf8(key) };

        CompactionProgress CompactAfter(params IMessage[] requests)
        {
            Array.ForEach(requests, request => history.Write(request));
            history.Compact(replica.State.Revision);

            // Each step has a new instance, as after a restart.
            while (!new PhysicalCompaction(replica, eventsPerStep: 2).Step())
            {
                replica.Refresh();
            }

            return CompactionProgress.Of(replica.Store);
        }
    }

    [Fact]
    public void Any_compaction_of_an_earlier_release_may_have_left_something_to_erase()
    {
        using var store = Open();
        Write(store, static batch => batch.Put(Family.Meta, "compacted"u8, [0, 0, 0, 0, 0, 0, 0, 7]));

        Assert.Equal(new CompactionProgress(7, 7), CompactionProgress.Of(store));
    }

    private static void Write(RocksStore store, Action<IStoreBatch> change)
    {
        using var batch = store.CreateBatch();
        batch.Put(Family.Meta, "applied"u8, []);
        change(batch);
        store.Write(batch);
        store.Flush();
    }

    private RocksStore Open(TimeSpan? readerTimeout = null) =>
        new(new RocksStoreOptions { Directory = _place.StoreDirectory, ReaderTimeout = readerTimeout ?? Generous });
}
