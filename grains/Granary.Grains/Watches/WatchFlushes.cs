namespace Granary.Grains.Watches;

/// <summary>Decides how many bytes a watch stream passes to its transport before it waits for the client. It is thread-safe.</summary>
/// <remarks>
/// Each flush waits in the thread pool's queue, behind the requests that cause the events. With small flushes, a stream on a busy server
/// therefore delivers less than the writers make. But the transport keeps a copy of a flush for as long as its client does not read, so the
/// streams that are sending share a limit.
/// </remarks>
/// <param name="sharedBytes">What their flushes may have together, unless each has the minimum.</param>
public sealed class WatchFlushes(long sharedBytes)
{
    private const int MinBytes = 32 << 10;
    private const int MaxBytes = 512 << 10;

    private int _senders;

    /// <summary>The size of a stream's next flush.</summary>
    public int Bytes => (int)Math.Clamp(sharedBytes / Math.Max(1, Volatile.Read(ref _senders)), MinBytes, MaxBytes);

    /// <summary>Counts a stream as sending, until the result is disposed of.</summary>
    public Sender StartSending()
    {
        Interlocked.Increment(ref _senders);
        return new Sender(this);
    }

    public readonly struct Sender(WatchFlushes flushes) : IDisposable
    {
        public void Dispose() => Interlocked.Decrement(ref flushes._senders);
    }
}
