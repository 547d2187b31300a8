using System.Buffers.Binary;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Orleans.Runtime;

namespace Granary.Grains.KeyRanges;

/// <summary>
/// Deduplicates writes that other silos forward. When a connection between silos breaks, Orleans may resend a call that has already
/// arrived.
/// </summary>
/// <remarks>
/// A write's origin identifies it. The origin is repeated in the request context, as a GUID, because leaders of earlier releases look only
/// there. Below cluster version 3 a write has no origin, and gets a random GUID.
/// </remarks>
public sealed class ForwardedWrites
{
    private const string Key = "granary-call";

    // More than the calls that can be in flight between silos when a connection breaks.
    private const int Remembered = 100_000;

    private readonly Lock _gate = new();
    private readonly HashSet<Guid> _seen = [];
    private readonly Queue<Guid> _order = new();

    /// <summary>Marks the following call as one forwarded attempt of a write.</summary>
    public static void Tag(WriteOrigin? origin) => RequestContext.Set(Key, origin is null ? Guid.NewGuid() : Encode(origin));

    /// <summary>Exempts the following calls from the check for duplicates.</summary>
    public static void Untag()
    {
        if (RequestContext.Get(Key) is not null)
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

    // A process never repeats a sequence number, so the term adds nothing.
    private static Guid Encode(WriteOrigin origin)
    {
        Span<byte> bytes = stackalloc byte[16];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, origin.Process);
        BinaryPrimitives.WriteInt64LittleEndian(bytes[8..], origin.Sequence);
        return new Guid(bytes);
    }
}
