using System.Runtime.Intrinsics.X86;

namespace Granary.Storage.Stores.Rocks;

/// <summary>Values by key in a piece of native memory that never grows: what came first makes room for what comes. For one thread at a time.</summary>
internal sealed unsafe class ValueRing
{
    private const int BytesPerBucket = 128;
    private const int Alignment = 32;

    // A value comes back a little longer or shorter, and is to find its place again: most keys have beside their pair where those before it are.
    private const int Headroom = 32;

    // After so many look-ups in a row that have found their key, the next key is taken to be here too.
    private const int FoundToTrust = 32;

    // What the processor fetches at once, and as much as it is asked for: the head of an entry, and a small pair.
    private const int LineBytes = 64;
    private const int PrefetchedBytes = 6 * LineBytes;

    private readonly byte* _memory;
    private readonly int _capacity;

    // For each bucket the place of its first entry plus one; 0 where it has none.
    private readonly int[] _buckets;

    // Whether the last look-ups have all found their key: so many in a row, up to the number that is enough.
    private int _found;

    // Both only grow: an entry is at its position modulo the capacity, and what lies between the two is in use.
    private long _oldest;
    private long _next;

    /// <param name="memory">The memory, as the system gives it: what is not used yet is not touched.</param>
    /// <param name="capacity">Its size in bytes, a multiple of 32.</param>
    public ValueRing(nint memory, int capacity)
    {
        _memory = (byte*)memory;
        _capacity = capacity;
        _buckets = new int[Math.Max(1, capacity / BytesPerBucket)];
    }

    /// <summary>The value of a key, and since which write it has it.</summary>
    public bool TryGet(int hash, ReadOnlySpan<byte> key, out ReadOnlySpan<byte> value, out long since)
    {
        var entry = Find(hash, key);
        _found = entry is null ? 0 : Math.Min(_found + 1, FoundToTrust);
        if (entry is null)
        {
            value = default;
            since = 0;
            return false;
        }

        value = new ReadOnlySpan<byte>(ValueOf(entry), entry->ValueLength);
        since = entry->Since;
        return true;
    }

    /// <summary>Whether a bucket has an entry, and no key has been missing lately. Any thread may ask at any time: nothing rests on the answer.</summary>
    public bool IsLikelyHere(int hash) => _found == FoundToTrust && BucketOf(hash) != 0;

    /// <summary>Has the processor fetch the first entry of a bucket. Any thread may call it at any time: it reads no entry.</summary>
    public void Prefetch(int hash)
    {
        var entry = (byte*)At(BucketOf(hash));
        for (var offset = 0; Sse.IsSupported && entry is not null && offset < PrefetchedBytes; offset += LineBytes)
        {
            Sse.Prefetch1(entry + offset);
        }
    }

    /// <summary>Takes a value in the place of the one that the key had. One that is large for this memory is not kept.</summary>
    public void Set(int hash, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long since)
    {
        var size = (long)sizeof(Entry) + key.Length + value.Length;
        var entry = Find(hash, key);
        if (entry is null || size > entry->Size)
        {
            if (entry is not null)
            {
                Unlink(entry);
            }

            if (size > _capacity / 8)
            {
                return;
            }

            entry = Allocate((int)(size + Headroom + Alignment - 1) / Alignment * Alignment);
            entry->Hash = hash;
            entry->KeyLength = key.Length;
            key.CopyTo(new Span<byte>(KeyOf(entry), key.Length));
            ref var bucket = ref BucketOf(hash);
            entry->Next = bucket;
            bucket = PlaceOf(entry);
        }

        entry->Since = since;
        entry->ValueLength = value.Length;
        value.CopyTo(new Span<byte>(ValueOf(entry), value.Length));
    }

    public void Remove(int hash, ReadOnlySpan<byte> key)
    {
        var entry = Find(hash, key);
        if (entry is not null)
        {
            Unlink(entry);
        }
    }

    public void Clear()
    {
        Array.Clear(_buckets);
        _oldest = _next;
    }

    private static byte* KeyOf(Entry* entry) => (byte*)(entry + 1);

    private static byte* ValueOf(Entry* entry) => KeyOf(entry) + entry->KeyLength;

    private ref int BucketOf(int hash) => ref _buckets[(uint)hash % (uint)_buckets.Length];

    private int PlaceOf(Entry* entry) => (int)((byte*)entry - _memory) + 1;

    private Entry* At(int place) => place == 0 ? null : (Entry*)(_memory + place - 1);

    private Entry* AtPosition(long position) => (Entry*)(_memory + (position % _capacity));

    private Entry* Find(int hash, ReadOnlySpan<byte> key)
    {
        var entry = At(BucketOf(hash));
        while (entry is not null && (entry->Hash != hash || !key.SequenceEqual(new ReadOnlySpan<byte>(KeyOf(entry), entry->KeyLength))))
        {
            entry = At(entry->Next);
        }

        return entry;
    }

    /// <summary>Takes an entry out of its bucket. Its memory is free when its turn comes.</summary>
    private void Unlink(Entry* entry)
    {
        ref var link = ref BucketOf(entry->Hash);
        while (link != PlaceOf(entry))
        {
            link = ref At(link)->Next;
        }

        link = entry->Next;
        entry->KeyLength = Entry.Free;
    }

    private Entry* Allocate(int size)
    {
        // No entry goes over the end.
        var rest = _capacity - (int)(_next % _capacity);
        if (rest < size)
        {
            Append(rest)->KeyLength = Entry.Free;
        }

        return Append(size);
    }

    private Entry* Append(int size)
    {
        while (_next + size - _oldest > _capacity)
        {
            var oldest = AtPosition(_oldest);
            _oldest += oldest->Size;
            if (oldest->KeyLength != Entry.Free)
            {
                Unlink(oldest);
            }
        }

        var entry = AtPosition(_next);
        entry->Size = size;
        _next += size;
        return entry;
    }

    /// <summary>What stands before key and value.</summary>
    private struct Entry
    {
        /// <summary>The key length of what is no entry.</summary>
        public const int Free = -1;

        public long Since;
        public int Next;
        public int Hash;
        public int KeyLength;
        public int ValueLength;

        /// <summary>Bytes that it takes up with key, value and what is left over.</summary>
        public int Size;
    }
}
