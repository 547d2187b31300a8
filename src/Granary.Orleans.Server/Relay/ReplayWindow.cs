using System.Collections;

namespace Granary.Orleans.Server.Relay;

/// <summary>Admits each positive sequence number once, in any order, unless it is far below the highest. It is thread-safe.</summary>
/// <remarks>It stops a recorded request, and also the copy that Orleans sends after a connection has failed.</remarks>
internal sealed class ReplayWindow(int size = 1 << 16)
{
    private readonly Lock _gate = new();
    private readonly BitArray _isSeen = new(size);
    private long _highest;

    public bool TryAdmit(long sequence)
    {
        lock (_gate)
        {
            if (sequence <= Math.Max(0, _highest - size))
            {
                return false;
            }

            for (var next = Math.Max(_highest, sequence - size); next < sequence; next++)
            {
                _isSeen[SlotOf(next + 1)] = false;
            }

            _highest = Math.Max(_highest, sequence);
            var isNew = !_isSeen[SlotOf(sequence)];
            _isSeen[SlotOf(sequence)] = true;
            return isNew;
        }
    }

    private int SlotOf(long sequence) => (int)(sequence % size);
}
