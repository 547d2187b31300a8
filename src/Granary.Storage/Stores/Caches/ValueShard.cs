using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;

namespace Granary.Storage.Stores.Caches;

/// <summary>One shard of a <see cref="ValueCache"/>. It owns a ring, which grows with its entries up to a limit.</summary>
internal sealed unsafe class ValueShard : IDisposable
{
    private const int PageBytes = 4096;

    // A larger ring gets its whole limit, because a write must not wait while it is copied. Unused pages are not resident.
    private const int MaxGrowingBytes = 512 << 10;

    private void* _memory;
    private int _limit;

    public ValueShard(long limitBytes) => Resize(limitBytes);

    /// <summary>Guards all other members.</summary>
    public Lock Gate { get; } = new();

    public ValueRing Ring { get; private set; }

    /// <summary>The number of the last write that changed this shard.</summary>
    public long Changed { get; set; }

    private int MaxEntryBytes => _limit / 8;

    /// <summary>Returns the ring, after growing it if a new entry would not fit and the limit allows that.</summary>
    public ValueRing RingFor(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        // The padding at the end of the ring can be almost as large as the entry.
        var size = ValueRing.SizeOf(key, value);
        if (Ring.Capacity < _limit && size <= MaxEntryBytes && Ring.UsedBytes + (2 * size) > Ring.Capacity)
        {
            Rebuild(Ring.LiveBytes + (2L * size));
        }

        return Ring;
    }

    /// <summary>Sets the limit, and releases the memory of removed entries.</summary>
    [MemberNotNull(nameof(Ring))]
    public void Resize(long limitBytes)
    {
        _limit = (int)Math.Clamp(limitBytes, PageBytes, 1 << 30) / PageBytes * PageBytes;
        Rebuild(Ring?.LiveBytes ?? 0);
    }

    public void Dispose() => NativeMemory.Free(_memory);

    [MemberNotNull(nameof(Ring))]
    private void Rebuild(long neededBytes)
    {
        var wanted = ((2 * neededBytes / PageBytes) + 1) * PageBytes;
        var capacity = wanted > MaxGrowingBytes ? _limit : (int)Math.Min(wanted, _limit);
        var memory = NativeMemory.Alloc((nuint)capacity);
        try
        {
            var ring = new ValueRing((nint)memory, capacity) { MaxEntryBytes = Math.Min(MaxEntryBytes, capacity / 2) };
            Ring?.CopyTo(ring);
            Ring = ring;
        }
        catch (OutOfMemoryException)
        {
            NativeMemory.Free(memory);
            throw;
        }

        NativeMemory.Free(_memory);
        _memory = memory;
    }
}
