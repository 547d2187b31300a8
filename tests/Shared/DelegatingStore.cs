using Granary.Storage.Stores;
using Granary.Storage.Stores.Memory;

namespace Granary.TestSupport;

/// <summary>A store in memory whose operations a test can intercept.</summary>
internal abstract class DelegatingStore : IStore
{
    private readonly MemoryStore _store = new();

    public long SizeBytes => _store.SizeBytes;

    public long UnflushedBytes => _store.UnflushedBytes;

    public StoreStatistics Statistics => _store.Statistics;

    public IStoreBatch CreateBatch() => _store.CreateBatch();

    public virtual void Write(IStoreBatch batch) => _store.Write(batch);

    public virtual IStoreSnapshot Snapshot() => _store.Snapshot();

    public virtual void Flush() => _store.Flush();

    public virtual void Reclaim(Family family, bool isThorough = false) => _store.Reclaim(family, isThorough);

    public void Dispose() => _store.Dispose();
}
