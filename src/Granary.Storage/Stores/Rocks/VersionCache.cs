using Granary.Mvcc.Keys;

namespace Granary.Storage.Stores.Rocks;

/// <summary>Keeps one past version for each key of each owner, in native memory that it releases when idle. Thread-safe.</summary>
/// <param name="capacityBytes">Returns the capacity, whenever the cache starts from empty.</param>
/// <param name="onUsage">Receives the bytes in use, every second and after a release. It is not called after the disposal.</param>
/// <param name="time">The source of the timer, which runs only while the cache has memory.</param>
public sealed class VersionCache(Func<long> capacityBytes, Action<long> onUsage, TimeProvider time) : IDisposable
{
    private const int IntervalsUntilIdle = 5;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private ValueShard? _shard;
    private ITimer? _timer;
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

    /// <summary>Replaces the key's entry, and evicts the oldest ones if the cache is full.</summary>
    internal void Put(long owner, ReadOnlySpan<byte> key, ReadOnlySpan<byte> entry)
    {
        lock (_gate)
        {
            if (_isDisposed)
            {
                return;
            }

            _timer ??= time.CreateTimer(_ => Check(), state: null, Interval, Interval);
            _shard ??= new ValueShard(capacityBytes());
            _quietIntervals = 0;
            _shard.RingFor(key, entry).Set(HashOf(owner, key), key, entry, since: owner);
        }
    }

    /// <summary>Returns null on a miss.</summary>
    internal T? Read<TState, T>(long owner, ReadOnlySpan<byte> key, TState state, ValueReader<TState, T> reader)
        where T : class?
    {
        lock (_gate)
        {
            if (_shard is null || !_shard.Ring.TryGet(HashOf(owner, key), key, out var entry, out var storedOwner))
            {
                return null;
            }

            return storedOwner == owner ? reader(entry, state) : null;
        }
    }

    // The ring compares hashes too, so the same key has an entry for each owner.
    private static int HashOf(long owner, ReadOnlySpan<byte> key) => HashCode.Combine(owner, KeyComparer.HashOf(key));

    private void Check()
    {
        lock (_gate)
        {
            if (_isDisposed)
            {
                return;
            }

            if (++_quietIntervals >= IntervalsUntilIdle)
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
