namespace Granary.Grains.Responses;

/// <summary>Decides how many bytes a watch or a large response passes to its transport before it waits. It is thread-safe.</summary>
/// <remarks>
/// Each flush waits in the thread pool's queue, so on a busy server small flushes make a page slow, and a watch fall behind. But the
/// transport keeps a copy of a flush for as long as its client does not read, so the calls that are sending share a limit.
/// </remarks>
/// <param name="sharedBytes">What their flushes may have together, unless each has the minimum.</param>
public sealed class FlushBudget(long sharedBytes)
{
    private const int MinBytes = 64 << 10;
    private const int MaxBytes = 1 << 20;

    private int _senders;

    /// <summary>The size of a call's next flush.</summary>
    public int Bytes => (int)Math.Clamp(sharedBytes / Math.Max(1, Volatile.Read(ref _senders)), MinBytes, MaxBytes);

    /// <summary>Counts a call as sending, until the result is disposed of.</summary>
    public Sender StartSending()
    {
        Interlocked.Increment(ref _senders);
        return new Sender(this);
    }

    public readonly struct Sender(FlushBudget flushes) : IDisposable
    {
        public void Dispose() => Interlocked.Decrement(ref flushes._senders);
    }
}
