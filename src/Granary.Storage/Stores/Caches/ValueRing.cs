namespace Granary.Storage.Stores.Caches;

/// <summary>A key-value cache in a fixed-size ring buffer of native memory, with FIFO eviction. Not thread-safe.</summary>
/// <remarks>
/// A value that changes its size leaves garbage behind. While the entries fill at most seven eighths of the ring, space is made by moving
/// the oldest entries to the front, which passes the garbage between them. Data that fits is therefore never evicted.
/// </remarks>
internal sealed unsafe class ValueRing
{
    private const int BytesPerBucket = 128;
    private const int Alignment = 32;

    // Lets a slightly longer value be updated in place. Lengths vary, because most values include the key's version chain.
    private const int Headroom = 32;

    // After this many consecutive hits, the next key is assumed to be cached too.
    private const int FoundToTrust = 32;

    private readonly byte* _memory;
    private readonly int _capacity;

    // For each bucket, the offset of its first entry plus one; 0 if it is empty.
    private readonly int[] _buckets;

    // The number of consecutive hits, capped at FoundToTrust.
    private int _found;

    // An entry is stored at its position modulo the capacity, and the bytes between the two are in use.
    private long _oldest;
    private long _next;

    /// <param name="memory">Uninitialized memory. The ring does not touch a part until it uses it.</param>
    /// <param name="capacity">Its size in bytes, a multiple of 32.</param>
    public ValueRing(nint memory, int capacity)
    {
        _memory = (byte*)memory;
        _capacity = capacity;
        MaxEntryBytes = capacity / 8;

        // Entries are also added before the oldest one, and no position may be negative.
        _oldest = _next = capacity;
        _buckets = new int[Math.Max(1, capacity / BytesPerBucket)];
    }

    public int Capacity => _capacity;

    /// <summary>The size of the largest entry that is cached; at most half of the capacity.</summary>
    public int MaxEntryBytes { get; init; }

    /// <summary>The bytes of the entries that can be found.</summary>
    public int LiveBytes { get; private set; }

    /// <summary>The bytes of those entries, and of the removed ones between them.</summary>
    public int UsedBytes => (int)(_next - _oldest);

    /// <summary>The bytes that a new entry takes.</summary>
    public static int SizeOf(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value) =>
        (sizeof(Entry) + key.Length + value.Length + Headroom + Alignment - 1) / Alignment * Alignment;

    /// <summary>Gets a key's value, and the write from which on it is valid.</summary>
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

    /// <summary>Whether the bucket has an entry and no recent lookup has missed. Only a hint, so any thread may call it without a lock.</summary>
    public bool IsLikelyHere(int hash) => _found == FoundToTrust && BucketOf(hash) != 0;

    /// <summary>Replaces the value of a key. An entry that is too large is not cached.</summary>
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

            if (size > MaxEntryBytes)
            {
                return;
            }

            entry = Allocate(SizeOf(key, value));
            Link(entry, hash, key);
        }
        else
        {
            Shrink(entry, SizeOf(key, value));
        }

        Write(entry, value, since);
    }

    /// <summary>Adds a missing key if that evicts nothing. In free space it becomes the oldest entry, which is evicted first.</summary>
    public void Offer(int hash, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long since)
    {
        var size = SizeOf(key, value);
        var before = (int)(_oldest % _capacity);
        var padding = before < size ? before : 0;
        var hasFreeSpace = UsedBytes + padding + size <= _capacity;
        if (size > MaxEntryBytes || !(hasFreeSpace || HasGarbageFor(size)) || Find(hash, key) is not null)
        {
            return;
        }

        Entry* entry;
        if (hasFreeSpace)
        {
            if (padding > 0)
            {
                Prepend(padding)->KeyLength = Entry.Free;
            }

            entry = Prepend(size);
        }
        else if (TryCollectGarbage(size))
        {
            entry = Append(size);
        }
        else
        {
            return;
        }

        Link(entry, hash, key);
        Write(entry, value, since);
    }

    /// <summary>Copies the entries of existing keys, oldest first, so that a smaller ring keeps the newest.</summary>
    public void CopyTo(ValueRing target)
    {
        for (var position = _oldest; position < _next; position += AtPosition(position)->Size)
        {
            var entry = AtPosition(position);
            if (entry->KeyLength != Entry.Free && entry->ValueLength > 0)
            {
                target.Set(entry->Hash, new(KeyOf(entry), entry->KeyLength), new(ValueOf(entry), entry->ValueLength), entry->Since);
            }
        }
    }

    public void Remove(int hash, ReadOnlySpan<byte> key)
    {
        var entry = Find(hash, key);
        if (entry is not null)
        {
            Unlink(entry);
        }
    }

    /// <summary>Gives an entry another hash, without moving its bytes.</summary>
    public void Rehash(int hash, ReadOnlySpan<byte> key, int newHash)
    {
        var entry = Find(hash, key);
        if (entry is not null)
        {
            Unlink(entry);
            Link(entry, newHash, key);
        }
    }

    public void Clear()
    {
        Array.Clear(_buckets);
        _oldest = _next;
        LiveBytes = 0;
    }

    private static void Write(Entry* entry, ReadOnlySpan<byte> value, long since)
    {
        entry->Since = since;
        entry->ValueLength = value.Length;
        value.CopyTo(new Span<byte>(ValueOf(entry), value.Length));
    }

    private static byte* KeyOf(Entry* entry) => (byte*)(entry + 1);

    private static byte* ValueOf(Entry* entry) => KeyOf(entry) + entry->KeyLength;

    private ref int BucketOf(int hash) => ref _buckets[(uint)hash % (uint)_buckets.Length];

    private int LinkTo(Entry* entry) => (int)((byte*)entry - _memory) + 1;

    private Entry* At(int link) => link == 0 ? null : (Entry*)(_memory + link - 1);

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

    private void Link(Entry* entry, int hash, ReadOnlySpan<byte> key)
    {
        entry->Hash = hash;
        entry->KeyLength = key.Length;
        key.CopyTo(new Span<byte>(KeyOf(entry), key.Length));
        ref var bucket = ref BucketOf(hash);
        entry->Next = bucket;
        bucket = LinkTo(entry);
        LiveBytes += entry->Size;
    }

    // The field that points to an entry: its bucket, or the entry before it there.
    private ref int LinkOf(Entry* entry)
    {
        ref var link = ref BucketOf(entry->Hash);
        while (link != LinkTo(entry))
        {
            link = ref At(link)->Next;
        }

        return ref link;
    }

    /// <summary>Removes an entry from its bucket. Its memory is reused when the ring wraps around to it.</summary>
    private void Unlink(Entry* entry)
    {
        LinkOf(entry) = entry->Next;
        LiveBytes -= entry->Size;
        entry->KeyLength = Entry.Free;
    }

    // Without this, every entry would end up with the size of its key's largest value.
    private void Shrink(Entry* entry, int size)
    {
        var unused = entry->Size - size;
        if (unused > Headroom + (size / 8))
        {
            var rest = (Entry*)((byte*)entry + size);
            rest->Size = unused;
            rest->KeyLength = Entry.Free;
            entry->Size = size;
            LiveBytes -= unused;
        }
    }

    private Entry* Allocate(int size)
    {
        while (!CanAppend(size) && !(HasGarbageFor(size) && TryCollectGarbage(size)))
        {
            var oldest = AtPosition(_oldest);
            _oldest += oldest->Size;
            if (oldest->KeyLength != Entry.Free)
            {
                Unlink(oldest);
            }
        }

        return Append(size);
    }

    // An entry never wraps around the end of the buffer.
    private int PaddingFor(int size) => _capacity - (int)(_next % _capacity) is var rest && rest < size ? rest : 0;

    private bool CanAppend(int size) => UsedBytes == 0 || (long)UsedBytes + PaddingFor(size) + size <= _capacity;

    private bool HasGarbageFor(int size) => LiveBytes + size <= _capacity - (_capacity / 8);

    // Moves each entry at most once. The padding at the end of the buffer may then still leave too little space.
    private bool TryCollectGarbage(int size)
    {
        for (var end = _next; _oldest < end && !CanAppend(size);)
        {
            var oldest = AtPosition(_oldest);
            var bytes = oldest->Size;
            _oldest += bytes;
            if (oldest->KeyLength != Entry.Free)
            {
                // The entry's old place is now free, so it has space. The two places may overlap, but the padding is in neither.
                ref var link = ref LinkOf(oldest);
                var moved = Advance(bytes);
                Buffer.MemoryCopy(oldest, moved, bytes, bytes);
                link = LinkTo(moved);
            }
        }

        return CanAppend(size);
    }

    private Entry* Prepend(int size)
    {
        _oldest -= size;
        var entry = AtPosition(_oldest);
        entry->Size = size;
        return entry;
    }

    private Entry* Append(int size)
    {
        var entry = Advance(size);
        entry->Size = size;
        return entry;
    }

    // Takes free space at the front, and writes only its padding.
    private Entry* Advance(int size)
    {
        if (PaddingFor(size) is > 0 and var padding)
        {
            var free = AtPosition(_next);
            free->Size = padding;
            free->KeyLength = Entry.Free;
            _oldest += UsedBytes == 0 ? padding : 0;
            _next += padding;
        }

        var entry = AtPosition(_next);
        _next += size;
        return entry;
    }

    /// <summary>The header that precedes the key and the value.</summary>
    private struct Entry
    {
        /// <summary>The key length that marks a removed entry or padding.</summary>
        public const int Free = -1;

        public long Since;
        public int Next;
        public int Hash;
        public int KeyLength;
        public int ValueLength;

        /// <summary>The total size in bytes: header, key, value and unused space.</summary>
        public int Size;
    }
}
