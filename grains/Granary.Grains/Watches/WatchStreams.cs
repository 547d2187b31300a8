using System.Collections.Concurrent;

namespace Granary.Grains.Watches;

/// <summary>
/// This silo's open watch streams by number. The hub, which is called through messages, uses it to find their send buffers.
/// </summary>
public sealed class WatchStreams(WatchMetrics metrics)
{
    private readonly ConcurrentDictionary<long, WatchSendBuffer> _sendBuffers = new();
    private long _last;
    private long _delivered;

    public int Count => _sendBuffers.Count;

    /// <summary>The last revision that the hub has delivered; 0 while there is no hub.</summary>
    public long DeliveredRevision => Volatile.Read(ref _delivered);

    /// <summary>Responses that wait for their clients.</summary>
    public long WaitingResponses => _sendBuffers.Values.Sum(static sendBuffer => (long)sendBuffer.WaitingCount);

    /// <summary>Opens a stream and returns its number.</summary>
    public long Open(WatchSendBuffer sendBuffer)
    {
        var stream = Interlocked.Increment(ref _last);
        _sendBuffers[stream] = sendBuffer;
        metrics.Streams.Add(1);
        return stream;
    }

    public void Close(long stream)
    {
        if (_sendBuffers.TryRemove(stream, out var sendBuffer))
        {
            sendBuffer.Close();
            metrics.Streams.Add(-1);
        }
    }

    /// <summary>Makes one check of <see cref="Responses.Stall"/>, and returns the number of streams that it has evicted.</summary>
    public int EvictStalled() => _sendBuffers.Count(static stream => TryEvict(stream.Value));

    internal void RecordDelivered(long revision) => Volatile.Write(ref _delivered, revision);

    internal WatchSendBuffer? SendBuffer(long stream) => _sendBuffers.GetValueOrDefault(stream);

    internal IEnumerable<WatchSendBuffer> SendBuffers => _sendBuffers.Values;

    // The stream's call may be blocked in a write, so this does not wait for it to release anything.
    private static bool TryEvict(WatchSendBuffer sendBuffer)
    {
        if (!sendBuffer.IsCostly || sendBuffer.Stall.Check() is not { } failure)
        {
            return false;
        }

        sendBuffer.Fail(failure);
        sendBuffer.Close();
        return true;
    }
}
