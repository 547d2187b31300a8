using Granary.Storage.Replicas.Records;
using Granary.Storage.Stores;

namespace Granary.Storage.Replicas.Views;

/// <summary>Owns the view that a replica's readers share, and counts the older views that readers still hold.</summary>
/// <remarks>
/// Readers take no lock. The replica calls <see cref="Replace"/> and <see cref="Dispose"/> under its publishing lock, so a view's snapshot always belongs to
/// its state.
/// </remarks>
internal sealed class PublishedViews : IDisposable
{
    private readonly IStore _store;
    private readonly KeyCounts _counts;
    private readonly QuotaCounters _quotas;
    private readonly StorageMetrics _metrics;
    private readonly Action _onViewFreed;
    private EventVersions _versions;
    private int _openCount;
    private volatile ReplicaView _current;
    private volatile bool _isDisposed;

    public PublishedViews(IStore store, ReplicaState state, KeyCounts counts, QuotaCounters quotas, StorageMetrics metrics)
    {
        _store = store;
        _counts = counts;
        _quotas = quotas;
        _metrics = metrics;
        _versions = new EventVersions(store.Versions);
        _onViewFreed = () => Interlocked.Decrement(ref _openCount);
        _current = Open(state);
    }

    public ReplicaState State => _current.State;

    public int OpenCount => Volatile.Read(ref _openCount);

    /// <summary>Returns the current view. The caller must dispose it.</summary>
    public ReplicaView Acquire()
    {
        while (true)
        {
            // This fails if the view was replaced and freed after it was read; the next attempt finds its successor.
            var current = _current;
            if (current.TryAddReference())
            {
                return current;
            }

            ThrowIfDisposed();
        }
    }

    /// <summary>Publishes a state with a new snapshot of the store, which must hold exactly that state.</summary>
    public void Replace(ReplicaState state)
    {
        var before = _current;
        _current = Open(state);
        before.Dispose();
    }

    /// <summary>Like <see cref="Replace"/>, after the store was filled from a copy, whose history may differ.</summary>
    public void ReplaceContent(ReplicaState state)
    {
        _versions = new EventVersions(_store.Versions);
        Replace(state);
    }

    public void ThrowIfDisposed() => ObjectDisposedException.ThrowIf(_isDisposed, this);

    public void Dispose()
    {
        _isDisposed = true;
        _current.Dispose();
    }

    private ReplicaView Open(ReplicaState state)
    {
        Interlocked.Increment(ref _openCount);
        return new ReplicaView(_store.Snapshot(), state, _counts, _quotas, _versions, _metrics, _onViewFreed);
    }
}
