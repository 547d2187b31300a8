using Granary.Storage.Stores;
using Granary.Storage.Stores.Memory;

namespace Granary.Replication.Tests.Commits;

/// <summary>An in-memory store that rejects writes while the test marks its disk as full.</summary>
internal sealed class FillingStore : IStore
{
    private readonly MemoryStore _store = new();
    private int _refusals;

    public volatile bool IsFull;

    /// <summary>There is space for writes, but not for a flush.</summary>
    public volatile bool CannotFlush;

    public int Refusals => Volatile.Read(ref _refusals);

    public long SizeBytes => _store.SizeBytes;

    public long UnflushedBytes => _store.UnflushedBytes;

    public StoreStatistics Statistics => _store.Statistics;

    public IStoreBatch CreateBatch() => _store.CreateBatch();

    public void Write(IStoreBatch batch)
    {
        RefuseIf(IsFull);
        _store.Write(batch);
    }

    public IStoreSnapshot Snapshot() => _store.Snapshot();

    public void Flush()
    {
        RefuseIf(IsFull || CannotFlush);
        _store.Flush();
    }

    public void Reclaim(Family family, bool isThorough = false) => _store.Reclaim(family, isThorough);

    public void Dispose() => _store.Dispose();

    private void RefuseIf(bool isFull)
    {
        if (isFull)
        {
            Interlocked.Increment(ref _refusals);
            throw new StoreFullException("nowhere", new IOException("No space left on device"));
        }
    }
}
