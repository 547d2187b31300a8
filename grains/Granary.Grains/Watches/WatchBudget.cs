using System.Runtime.InteropServices;
using Granary.Grains.Responses;
using Granary.Protos;

namespace Granary.Grains.Watches;

/// <summary>Bounds the events that all send buffers of a silo hold together, from their offer until they have been written.</summary>
/// <remarks>
/// <list type="number">
/// <item>A large key-value counts once, however many responses hold it.</item>
/// <item>Each stream has an allowance outside the budget, so a stream that keeps up with small events never touches it.</item>
/// <item>A stream's first response in the budget may use all of it, and further ones only half, which leaves the rest to others.</item>
/// <item>No stream waits for the budget. A response that does not fit becomes a <see cref="DeferredResponse"/>.</item>
/// </list>
/// </remarks>
/// <param name="maxBytes">The budget.</param>
/// <param name="allowanceBytes">The bytes that each stream may hold outside it.</param>
public sealed class WatchBudget(long maxBytes, int allowanceBytes = 32 << 10)
{
    internal const int MinRevisionBytes = 8 << 20;

    private readonly Lock _gate = new();

    // The number of charges that hold each large key-value.
    private readonly Dictionary<KeyValue, int> _holders = new(ReferenceEqualityComparer.Instance);
    private long _bytes;

    public int AllowanceBytes => allowanceBytes;

    /// <summary>How much of one revision a catch-up pass may read before it asks the budget. Several stores run passes at once.</summary>
    public long RevisionBytes => Math.Max(MinRevisionBytes, maxBytes / (4 * Environment.ProcessorCount));

    /// <summary>Limits the transports' copies of the events and of large responses, in addition to the budget.</summary>
    public FlushBudget Flushes { get; } = new(maxBytes / 8);

    /// <summary>The bytes that are charged.</summary>
    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>Whether so much is charged that a stream may get only one large response at a time.</summary>
    public bool IsScarce => Bytes >= maxBytes / 4;

    /// <param name="charge">The response's charge.</param>
    /// <param name="isFirst">Whether the stream holds no other response beyond its allowance.</param>
    internal bool TryCharge(WatchCharge charge, bool isFirst)
    {
        lock (_gate)
        {
            var cost = CostOf(charge);
            var fits = isFirst ? cost <= allowanceBytes || _bytes + cost <= maxBytes : _bytes + cost <= maxBytes / 2;
            if (fits)
            {
                Add(charge);
            }

            return fits;
        }
    }

    internal void Release(WatchCharge charge)
    {
        lock (_gate)
        {
            _bytes -= charge.OwnBytes;
            foreach (var (keyValue, bytes) in charge.Shared)
            {
                if (--_holders[keyValue] == 0)
                {
                    _holders.Remove(keyValue);
                    _bytes -= bytes;
                }
            }
        }
    }

    private int CostOf(WatchCharge charge)
    {
        var cost = charge.OwnBytes;
        foreach (var (keyValue, bytes) in charge.Shared)
        {
            cost += _holders.ContainsKey(keyValue) ? 0 : bytes;
        }

        return cost;
    }

    private void Add(WatchCharge charge)
    {
        _bytes += charge.OwnBytes;
        foreach (var (keyValue, bytes) in charge.Shared)
        {
            ref var holders = ref CollectionsMarshal.GetValueRefOrAddDefault(_holders, keyValue, out _);
            holders++;
            if (holders == 1)
            {
                _bytes += bytes;
            }
        }
    }
}
