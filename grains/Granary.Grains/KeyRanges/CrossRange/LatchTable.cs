using System.Collections.Concurrent;

namespace Granary.Grains.KeyRanges.CrossRange;

/// <summary>
/// The latches of this term. A latch can expire while its holder waits for further ranges, and the ranges that it has then resume. The holder pins it
/// before it evaluates anything. A latch is never both pinned and expired.
/// </summary>
internal sealed class LatchTable(TimeProvider time)
{
    private readonly ConcurrentDictionary<Guid, Latch> _latches = new();

    public int Count => _latches.Count;

    public Guid Open(TimeSpan lifetime)
    {
        var id = Guid.NewGuid();
        _latches[id] = new Latch { Deadline = After(lifetime) };
        return id;
    }

    /// <summary>Called by the holder after each range that it gets, so that the lifetime bounds each wait and not their sum.</summary>
    public void Extend(Guid id, TimeSpan lifetime)
    {
        if (_latches.TryGetValue(id, out var latch))
        {
            latch.Deadline = After(lifetime);
        }
    }

    /// <summary>Called by the holder: returns whether it still has its ranges. If so, the latch can no longer expire.</summary>
    public bool TryPin(Guid id) => _latches.TryGetValue(id, out var latch) && latch.TryLeave(Latch.Pinned);

    /// <summary>Called by a latched range: returns whether it may resume without waiting for the holder.</summary>
    public bool TryExpire(Guid id) =>
        !_latches.TryGetValue(id, out var latch) || (time.GetTimestamp() >= latch.Deadline && latch.TryLeave(Latch.Expired));

    public void Close(Guid id) => _latches.TryRemove(id, out _);

    private long After(TimeSpan lifetime) => time.GetTimestamp() + (long)(lifetime.TotalSeconds * time.TimestampFrequency);

    private sealed class Latch
    {
        public const int Pinned = 1;
        public const int Expired = 2;

        private int _state;

        public long Deadline { get; set; }

        public bool TryLeave(int state) =>
            Interlocked.CompareExchange(ref _state, state, 0) == 0 || Volatile.Read(ref _state) == Expired && state == Expired;
    }
}
