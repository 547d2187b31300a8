using System.Collections.Concurrent;

namespace Granary.Replication.Commits;

/// <summary>The writes that must not be appended in this term. One thread adds to it, and any thread may query it.</summary>
/// <remarks>
/// A fence is never lifted, because its write may still be on its way. Instead, the oldest fence becomes a watermark that also fences all
/// earlier writes of its process. That is safe: the sender of a rejected write checks the log, and sends the write again with a new origin.
/// </remarks>
/// <param name="capacity">The number of fences that are kept individually.</param>
internal sealed class FencedWrites(int capacity)
{
    /// <summary>The capacity in a server.</summary>
    public const int Capacity = 10_000;

    private readonly ConcurrentDictionary<(ulong Process, long Sequence), bool> _recent = new();
    private readonly Queue<(ulong Process, long Sequence)> _order = new();
    private readonly ConcurrentDictionary<ulong, long> _watermarks = new();

    public void Add(ulong process, long sequence)
    {
        if (!_recent.TryAdd((process, sequence), true))
        {
            return;
        }

        _order.Enqueue((process, sequence));
        if (_order.Count > capacity)
        {
            // The watermark is raised first and read last, so a concurrent query finds the fence in one place or the other.
            var oldest = _order.Dequeue();
            _watermarks[oldest.Process] = Math.Max(_watermarks.GetValueOrDefault(oldest.Process), oldest.Sequence);
            _recent.TryRemove(oldest, out _);
        }
    }

    public bool Contains(ulong process, long sequence) =>
        _recent.ContainsKey((process, sequence)) || (_watermarks.TryGetValue(process, out var watermark) && sequence <= watermark);
}
