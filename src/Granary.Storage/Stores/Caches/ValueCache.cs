using Granary.Mvcc.Keys;

namespace Granary.Storage.Stores.Caches;

/// <summary>
/// A thread-safe cache of one family's current values in front of RocksDB, where a lookup takes ten times as long. Writes are numbered. An entry records the
/// write since which it is valid, and a snapshot the last write that it includes; a snapshot ignores entries that are newer than it. The family has no empty
/// values, so an empty cached value means that the key does not exist.
/// </summary>
internal sealed class ValueCache : IDisposable
{
    private const int Parts = 64;

    private readonly ValueShard[] _parts = new ValueShard[Parts];
    private long _reloadedBytes;

    /// <param name="bytes">The capacity in bytes. Memory is allocated as entries are added.</param>
    public ValueCache(long bytes)
    {
        CapacityBytes = bytes;
        for (var i = 0; i < Parts; i++)
        {
            _parts[i] = new ValueShard(bytes / Parts);
        }
    }

    public long CapacityBytes { get; private set; }

    /// <summary>The bytes of the values that had to be read from the database since the capacity last changed.</summary>
    public long ReloadedBytes => Interlocked.Read(ref _reloadedBytes);

    /// <summary>The approximate bytes of all entries.</summary>
    public long LiveBytes => _parts.Sum(static part => (long)part.Ring.LiveBytes);

    /// <summary>The approximate bytes that removed entries still occupy.</summary>
    public long GarbageBytes => _parts.Sum(static part => (long)part.Ring.UsedBytes) - LiveBytes;

    /// <summary>Sets the capacity, keeps the newest entries that fit, and releases the garbage. One thread may call it at a time.</summary>
    public void Resize(long bytes)
    {
        foreach (var part in _parts)
        {
            lock (part.Gate)
            {
                part.Resize(bytes / Parts);
            }
        }

        CapacityBytes = bytes;
        Interlocked.Exchange(ref _reloadedBytes, 0);
    }

    /// <summary>
    /// Looks up a key for a snapshot that includes writes up to <paramref name="upTo"/>. Returns false on a miss; the value is null if the key is known not to
    /// exist.
    /// </summary>
    public bool TryRead<TState, T>(ReadOnlySpan<byte> key, long upTo, TState state, ValueReader<TState, T> reader, out T? value)
        where T : class?
    {
        var hash = KeyComparer.HashOf(key);
        var part = PartOf(hash);
        lock (part.Gate)
        {
            if (part.Ring.TryGet(hash, key, out var stored, out var since) && since <= upTo)
            {
                value = stored.IsEmpty ? null : reader(stored, state);
                return true;
            }
        }

        value = null;
        return false;
    }

    /// <summary>Guesses whether a key is here, without a lock.</summary>
    public bool IsLikelyHere(ReadOnlySpan<byte> key)
    {
        var hash = KeyComparer.HashOf(key);
        return PartOf(hash).Ring.IsLikelyHere(hash);
    }

    /// <summary>Caches a value that a snapshot at write <paramref name="upTo"/> read from the database, unless it may have changed since.</summary>
    public void Remember(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long upTo, bool mayEvict)
    {
        Interlocked.Add(ref _reloadedBytes, value.IsEmpty ? 0 : key.Length + value.Length);
        Load(key, value, upTo, mayEvict);
    }

    /// <summary>Like <see cref="Remember"/>, but it counts no miss. Returns false if the snapshot is too old.</summary>
    public bool Load(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long upTo, bool mayEvict)
    {
        var hash = KeyComparer.HashOf(key);
        var part = PartOf(hash);
        lock (part.Gate)
        {
            if (part.Changed > upTo)
            {
                return false;
            }

            if (mayEvict)
            {
                part.RingFor(key, value).Set(hash, key, value, upTo);
            }
            else
            {
                part.RingFor(key, value).Offer(hash, key, value, upTo);
            }

            return true;
        }
    }

    /// <summary>Caches the value of a put. Call it before any snapshot can include the write.</summary>
    public void Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long write)
    {
        var hash = KeyComparer.HashOf(key);
        var part = PartOf(hash);
        lock (part.Gate)
        {
            part.Changed = write;
            part.RingFor(key, value).Set(hash, key, value, write);
        }
    }

    /// <summary>Evicts a deleted key. Call it before any snapshot can include the write.</summary>
    public void Delete(ReadOnlySpan<byte> key, long write)
    {
        var hash = KeyComparer.HashOf(key);
        var part = PartOf(hash);
        lock (part.Gate)
        {
            part.Changed = write;
            part.Ring.Remove(hash, key);
        }
    }

    /// <summary>Evicts everything. Call it before a write that deletes ranges.</summary>
    public void Clear(long write)
    {
        foreach (var part in _parts)
        {
            lock (part.Gate)
            {
                part.Changed = write;
                part.Ring.Clear();
            }
        }
    }

    public void Dispose() => Array.ForEach(_parts, static part => part.Dispose());

    // Shard by the highest bits. The ring selects buckets by the hash modulo their count, which is nearly independent of those bits.
    private ValueShard PartOf(int hash) => _parts[(uint)hash >> 26];
}
