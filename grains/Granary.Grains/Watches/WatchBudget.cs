using System.Runtime.InteropServices;
using Granary.Protos;

namespace Granary.Grains.Watches;

/// <summary>Bounds the events that all send buffers of a silo hold together, from their offer until they have been written.</summary>
/// <remarks>
/// <list type="number">
/// <item>A large key-value counts once, however many responses hold it.</item>
/// <item>Each stream has an allowance outside the budget, so a stream that keeps up with small events never waits.</item>
/// <item>A stream's first response in the budget needs only some of it to be free, so a response of any size can be sent. Further
/// responses are accepted only while half of it is free, which keeps the other half for the streams that have nothing to send yet.</item>
/// <item>A stream whose first response is rejected waits in line for a grant, and then reads its events again from history.</item>
/// <item>While any stream waits, those whose clients do not read are evicted (<see cref="WatchSendBuffer.CheckProgress"/>).</item>
/// </list>
/// A send buffer may charge while it holds its lock. It must not release then, because a release takes the locks of other buffers.
/// </remarks>
/// <param name="maxBytes">The budget.</param>
/// <param name="allowanceBytes">The bytes that each stream may hold outside it.</param>
public sealed class WatchBudget(long maxBytes, int allowanceBytes = 32 << 10)
{
    private readonly Lock _gate = new();

    // The number of charges that hold each large key-value.
    private readonly Dictionary<KeyValue, int> _holders = new(ReferenceEqualityComparer.Instance);

    // At most one entry for each stream.
    private readonly Queue<(WatchSendBuffer SendBuffer, int Bytes)> _waiting = new();
    private long _bytes;

    public int AllowanceBytes => allowanceBytes;

    /// <summary>The bytes that are charged or granted.</summary>
    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>Whether any stream waits for a grant.</summary>
    public bool HasWaiters
    {
        get
        {
            lock (_gate)
            {
                return _waiting.Count > 0;
            }
        }
    }

    /// <summary>Charges a stream's first response. If that fails and a send buffer is given, it gets a grant later.</summary>
    internal bool TryChargeFirst(WatchCharge charge, WatchSendBuffer? waiter)
    {
        lock (_gate)
        {
            var bytes = CostOf(charge);
            if (bytes <= allowanceBytes || (_bytes <= maxBytes && _waiting.Count == 0))
            {
                Add(charge);
                return true;
            }

            if (waiter is not null)
            {
                _waiting.Enqueue((waiter, bytes));
            }

            return false;
        }
    }

    /// <summary>Charges a response of a stream that has one in the budget already.</summary>
    internal bool TryChargeFurther(WatchCharge charge)
    {
        lock (_gate)
        {
            if (_bytes >= maxBytes / 2)
            {
                return false;
            }

            Add(charge);
            return true;
        }
    }

    /// <summary>Charges a response in place of a grant, whose size was that of an earlier attempt.</summary>
    internal void ChargeGranted(WatchCharge charge, int grantedBytes)
    {
        lock (_gate)
        {
            _bytes -= grantedBytes;
            Add(charge);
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

        GrantToWaiters();
    }

    /// <summary>Releases a grant that was not used.</summary>
    internal void Release(int grantedBytes)
    {
        lock (_gate)
        {
            _bytes -= grantedBytes;
        }

        GrantToWaiters();
    }

    /// <summary>Gives the free part of the budget to the streams that have waited longest.</summary>
    internal void GrantToWaiters()
    {
        while (TakeWaiter() is var (sendBuffer, bytes))
        {
            if (!sendBuffer.TryGrant(bytes))
            {
                lock (_gate)
                {
                    _bytes -= bytes;
                }
            }
        }
    }

    private (WatchSendBuffer SendBuffer, int Bytes)? TakeWaiter()
    {
        lock (_gate)
        {
            if (_bytes > maxBytes || !_waiting.TryDequeue(out var waiter))
            {
                return null;
            }

            _bytes += waiter.Bytes;
            return waiter;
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
