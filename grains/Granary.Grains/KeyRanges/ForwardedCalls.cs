using Granary.Mvcc.Errors;
using Orleans.Runtime;

namespace Granary.Grains.KeyRanges;

/// <summary>
/// Deduplicates writes that other silos forward. When a connection between silos breaks, Orleans may resend a call that has already
/// arrived.
/// </summary>
public sealed class ForwardedCalls
{
    private const string Key = "granary-call";

    // More than the calls that can be in flight between silos when a connection breaks.
    private const int Remembered = 100_000;

    private readonly Lock _gate = new();
    private readonly HashSet<Guid> _seen = [];
    private readonly Queue<Guid> _order = new();

    /// <summary>Tags the following calls with the ID of one write, or removes the tag.</summary>
    /// <param name="isForwarded">Whether the calls go to another silo.</param>
    public static void Mark(bool isForwarded)
    {
        if (isForwarded)
        {
            RequestContext.Set(Key, Guid.NewGuid());
        }
        else if (RequestContext.Get(Key) is not null)
        {
            RequestContext.Remove(Key);
        }
    }

    /// <summary>Records that the current call's write is being executed.</summary>
    /// <exception cref="EtcdException">The call is a duplicate. Its caller has received the first response, or none.</exception>
    public void RejectDuplicate()
    {
        if (RequestContext.Get(Key) is not Guid call)
        {
            return;
        }

        lock (_gate)
        {
            if (!_seen.Add(call))
            {
                throw new EtcdException(EtcdError.Timeout, outcomeUnknown: true);
            }

            _order.Enqueue(call);
            if (_order.Count > Remembered)
            {
                _seen.Remove(_order.Dequeue());
            }
        }
    }
}
