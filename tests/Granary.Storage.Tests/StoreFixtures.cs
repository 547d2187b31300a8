using Granary.Storage.Stores;
using Granary.Storage.Stores.Memory;
using Granary.Storage.Stores.Rocks;
using Granary.Storage.Stores.WriteBuffer;

namespace Granary.Storage.Tests;

/// <summary>A store of either kind in its own location, which is deleted on disposal.</summary>
public sealed class StorePlace(bool onDisk) : IDisposable
{
    // So small that a short history is partly in RocksDB and partly in the tables in front of it.
    private const int TableBytes = 4 << 10;

    private readonly string _directory = Path.Combine(Path.GetTempPath(), "granary-store-" + Guid.NewGuid().ToString("N"));

    public string StoreDirectory => _directory;

    public IStore Open() => onDisk
        ? new WriteBufferStore(
            new RocksStore(new RocksStoreOptions { Directory = _directory, MemtableBytes = 1 << 20, ValueCacheBytes = 256 << 10 }),
            TableBytes)
        : new MemoryStore();

    public void Dispose()
    {
        if (Directory.Exists(_directory))
        {
            Directory.Delete(_directory, recursive: true);
        }
    }
}
