using Granary.Mvcc.Keys;

namespace Granary.Storage.Stores.Caches;

/// <summary>Keeps past versions by owner, key and end revision, in native memory that it releases when idle. Thread-safe.</summary>
/// <param name="capacityBytes">Returns the capacity, whenever the cache starts from empty.</param>
/// <param name="onUsage">Receives the bytes in use, every second and after a release. It is not called after the disposal.</param>
/// <param name="time">The source of the timer, which runs only while the cache has memory.</param>
public sealed class VersionCache(Func<long> capacityBytes, Action<long> onUsage, TimeProvider time) : IDisposable
{
    private const int IntervalsUntilIdle = 5;

    // An interval is quiet if it replaces less than this part of the memory. Occasional readers must not keep a large cache alive.
    private const double MinTurnover = 0.01;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private ValueShard? _shard;
    private ITimer? _timer;
    private long _bytesInInterval;
    private int _quietIntervals;
    private bool _isDisposed;

    public void Dispose()
    {
        lock (_gate)
        {
            _isDisposed = true;
            Release();
        }
    }

    /// <summary>Adds a version in place of its predecessor, and evicts the oldest entries if the cache is full.</summary>
    internal void Put(long owner, ReadOnlySpan<byte> key, long modRevision, long end, ReadOnlySpan<byte> entry)
    {
        lock (_gate)
        {
            if (_isDisposed)
            {
                return;
            }

            _shard ??= new ValueShard(capacityBytes());
            _timer ??= time.CreateTimer(_ => Check(), state: null, Interval, Interval);
            _bytesInInterval += entry.Length;
            var ring = _shard.RingFor(key, entry);
            var hash = HashOf(owner, key, end);
            ring.Rehash(HashOf(owner, key, modRevision), key, hash);
            ring.Set(hash, key, entry, since: owner);
        }
    }

    /// <summary>Returns null on a miss. The reader must check the entry's end revision, of which only a hash is compared.</summary>
    internal T? Read<TState, T>(long owner, ReadOnlySpan<byte> key, long end, TState state, ValueReader<TState, T> reader)
        where T : class?
    {
        lock (_gate)
        {
            if (_shard is null || !_shard.Ring.TryGet(HashOf(owner, key, end), key, out var entry, out var storedOwner))
            {
                return null;
            }

            return storedOwner == owner ? reader(entry, state) : null;
        }
    }

    // The ring compares hashes too, so a key has an entry for each owner, and for each position at which watchers read it.
    private static int HashOf(long owner, ReadOnlySpan<byte> key, long end) => HashCode.Combine(owner, KeyComparer.HashOf(key), end);

    private void Check()
    {
        lock (_gate)
        {
            if (_shard is null)
            {
                return;
            }

            _quietIntervals = _bytesInInterval > _shard.Ring.UsedBytes * MinTurnover ? 0 : _quietIntervals + 1;
            _bytesInInterval = 0;
            if (_quietIntervals >= IntervalsUntilIdle)
            {
                Release();
            }

            onUsage(_shard?.Ring.UsedBytes ?? 0);
        }
    }

    private void Release()
    {
        _timer?.Dispose();
        _timer = null;
        _shard?.Dispose();
        _shard = null;
    }
}
