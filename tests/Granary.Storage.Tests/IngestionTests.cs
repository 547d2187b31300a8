using Google.Protobuf;
using Granary.Protos;
using Granary.Storage.Copies;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Stores;
using Granary.Storage.Stores.Memory;
using Granary.Storage.Stores.Rocks;
using static Granary.Storage.Tests.NumberedValues;

namespace Granary.Storage.Tests;

public sealed class IngestionTests
{
    private const int Keys = 101;
    private const int Changes = 1000;

    [Fact]
    public void A_store_is_filled_without_memtables_and_equals_one_in_memory()
    {
        using var place = new StorePlace(onDisk: true);
        using var model = new MemoryStore();
        Fill(model);
        var options = new RocksStoreOptions { Directory = place.StoreDirectory, MemtableBytes = 1 << 20, ValueCacheBytes = 8 << 20 };
        using (var store = new RocksStore(options))
        {
            Fill(store);

            // Only writes to the memtables count.
            Assert.Equal(0, store.LargeValueBytes);
        }

        using var reopened = new RocksStore(options);
        Assert.Equal(ReplicaCopy.Fingerprint(model), ReplicaCopy.Fingerprint(reopened));
    }

    // Overwrites and deletes keys out of order, across several tables.
    private static void Fill(IStore store)
    {
        using var filler = new StoreFiller(store, leasesComeLast: true);
        for (var revision = 2; revision <= Changes; revision++)
        {
            var isDelete = revision % 7 == 0;
            var keyValue = new KeyValue
            {
                Key = ByteString.CopyFrom(Key(revision * 37 % Keys)),
                Value = ByteString.CopyFrom(Value(revision, revision * 131 % 3000)),
                CreateRevision = 1,
                ModRevision = revision,
                Version = 2,
                Lease = isDelete ? 0 : revision % 3,
            };
            filler.AddChange(new RevisionKey(revision, 0, isDelete), KeyValueWire.Of(keyValue), compacted: -1);
            if (revision % 20 == 0)
            {
                filler.Write();
            }
        }

        filler.AddLease(1, ttlSeconds: 10);
        filler.Complete(isAuthEnabled: false, authRevision: 1, ReplicaState.Initial with { Revision = Changes });
    }
}
