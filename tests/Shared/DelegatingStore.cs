using Granary.Storage.Stores;
using Granary.Storage.Stores.Memory;

namespace Granary.TestSupport;

/// <summary>A store in memory whose operations a test can intercept.</summary>
internal abstract class DelegatingStore : IStore
{
    private readonly MemoryStore _store = new();

    public virtual long SizeBytes => _store.SizeBytes;

    public long UnflushedBytes => _store.UnflushedBytes;

    public StoreStatistics Statistics => _store.Statistics;

    public IStoreBatch CreateBatch() => _store.CreateBatch();

    public virtual void Write(IStoreBatch batch) => _store.Write(batch);

    public virtual IStoreSnapshot Snapshot() => _store.Snapshot();

    public virtual void Flush() => _store.Flush();

    public virtual void Reclaim(Family family, bool isThorough = false) => _store.Reclaim(family, isThorough);

    public void Dispose() => _store.Dispose();

    /// <summary>A snapshot whose operations a test can intercept.</summary>
    internal abstract class DelegatingSnapshot(IStoreSnapshot snapshot) : IStoreSnapshot
    {
        public T? Read<TState, T>(Family family, ReadOnlySpan<byte> key, TState state, ValueReader<TState, T> reader)
            where T : class?
        {
            OnRead(family);
            return snapshot.Read(family, key, state, reader);
        }

        public virtual IStoreCursor Scan(Family family, ReadOnlySpan<byte> start, byte[]? end) => snapshot.Scan(family, start, end);

        public IStoreCursor ScanOnce(Family family, ReadOnlySpan<byte> start = default, byte[]? end = null) =>
            snapshot.ScanOnce(family, start, end);

        public IReadOnlyList<StoreChunk> Chunks(Family family) => snapshot.Chunks(family);

        public virtual void Dispose() => snapshot.Dispose();

        protected virtual void OnRead(Family family)
        {
        }
    }
}
