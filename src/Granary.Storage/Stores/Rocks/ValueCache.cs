using System.Runtime.InteropServices;
using Granary.Mvcc.Keys;

namespace Granary.Storage.Stores.Rocks;

/// <summary>
/// Values of one family as they are now, in front of RocksDB, which takes ten times as long to find one. Writes are numbered. An entry says since which
/// write it is so, and a snapshot up to which write it goes: one that is older than an entry passes it over. The family has no empty values: one here stands
/// for a key that the database does not have. For any number of threads.
/// </summary>
internal sealed unsafe class ValueCache : IDisposable
{
    private const int Parts = 64;

    private readonly Part[] _parts = new Part[Parts];
    private readonly byte* _memory;

    /// <param name="bytes">Bytes of memory. What is not used yet is not taken from the system.</param>
    public ValueCache(long bytes)
    {
        var capacity = (int)Math.Min(bytes / Parts, 1 << 30) / 4096 * 4096;
        _memory = (byte*)NativeMemory.Alloc((nuint)capacity, Parts);
        for (var i = 0; i < Parts; i++)
        {
            _parts[i] = new Part(new ValueRing((nint)(_memory + ((long)i * capacity)), capacity));
        }
    }

    /// <summary>Reads what a key has, null if it has nothing, where that is known for a snapshot that goes up to the write <paramref name="upTo"/>.</summary>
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

    /// <summary>Has the processor fetch the value of a key from memory, without a wait for that.</summary>
    public void Prefetch(ReadOnlySpan<byte> key)
    {
        var hash = KeyComparer.HashOf(key);
        PartOf(hash).Ring.Prefetch(hash);
    }

    /// <summary>Takes what a snapshot that goes up to the write <paramref name="upTo"/> has found in the database, unless it may have changed since.</summary>
    public void Remember(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long upTo)
    {
        var hash = KeyComparer.HashOf(key);
        var part = PartOf(hash);
        lock (part.Gate)
        {
            if (part.Changed <= upTo)
            {
                part.Ring.Set(hash, key, value, upTo);
            }
        }
    }

    /// <summary>Takes what a write puts, before any snapshot can have it.</summary>
    public void Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long write)
    {
        var hash = KeyComparer.HashOf(key);
        var part = PartOf(hash);
        lock (part.Gate)
        {
            part.Changed = write;
            part.Ring.Set(hash, key, value, write);
        }
    }

    /// <summary>Forgets what a write deletes, before any snapshot can be without it.</summary>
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

    /// <summary>Forgets everything. To be called before a write that deletes whole ranges.</summary>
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

    public void Dispose() => NativeMemory.Free(_memory);

    // The ring has its buckets by what the hash leaves over for a number of them, which the highest bits hardly touch.
    private Part PartOf(int hash) => _parts[(uint)hash >> 26];

    private sealed class Part(ValueRing ring)
    {
        public Lock Gate { get; } = new();

        public ValueRing Ring => ring;

        /// <summary>The last write that has changed anything here.</summary>
        public long Changed { get; set; }
    }
}
