using System.Buffers;
using System.Collections.Concurrent;

namespace Granary.Grains.Responses;

/// <summary>Keeps the chunks of sent responses for later ones, and collects the garbage that it cannot keep. It is thread-safe.</summary>
/// <remarks>A collection after every few responses would take as long as reading them. The shared pool has no bound in bytes.</remarks>
public sealed class ChunkPool(long budgetBytes) : ArrayPool<byte>
{
    // Arrays of this size are on the large object heap, where they are collected individually and not moved.
    private const int ChunkBytes = 1 << 20;

    private readonly ConcurrentStack<byte[]> _chunks = new();
    private long _garbageBytes;

    public override byte[] Rent(int minimumLength) => minimumLength <= ChunkBytes && _chunks.TryPop(out var chunk)
        ? chunk
        : GC.AllocateUninitializedArray<byte>(Math.Max(minimumLength, ChunkBytes));

    public override void Return(byte[] array, bool clearArray = false)
    {
        if (array.Length == ChunkBytes && _chunks.Count < Math.Max(32, budgetBytes / 8 / ChunkBytes))
        {
            _chunks.Push(array);
        }
        else
        {
            AddGarbage(array.Length);
        }
    }

    public void Clear() => _chunks.Clear();

    /// <summary>Triggers a collection after half of the budget. The collector goes by the machine's memory, and would wait.</summary>
    internal void AddGarbage(long bytes)
    {
        if (Interlocked.Add(ref _garbageBytes, bytes) > budgetBytes / 2)
        {
            Interlocked.Exchange(ref _garbageBytes, 0);
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false);
        }
    }
}
