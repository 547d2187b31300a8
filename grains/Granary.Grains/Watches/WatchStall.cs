using Granary.Mvcc.Errors;
using Grpc.Core;

namespace Granary.Grains.Watches;

/// <summary>Ends a stream that holds a view or scarce memory, and whose client has stopped reading. It is thread-safe.</summary>
/// <remarks>
/// No other stream waits for it, so the limit is long. It must be: Linux wakes a sender only when a third of the socket's buffer is free,
/// which takes a steady client of 10 KB/s over two minutes.
/// </remarks>
public sealed class WatchStall
{
    /// <summary>The hub checks once a second.</summary>
    public const int ChecksUntilEviction = 300;

    // Clients resume a watch after this status code.
    private static readonly EtcdError Error = new(StatusCode.Unavailable, "granary: the watch stream is not being read");

    private readonly TaskCompletionSource _evicted = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _checks;

    /// <summary>Faults when the stream is evicted. Its sender must then abandon the write in progress, and close the stream.</summary>
    public Task Evicted => _evicted.Task;

    /// <summary>Whether there was progress since the last check.</summary>
    internal bool HasProgressed => Volatile.Read(ref _checks) == 0;

    /// <summary>Records that a response, or a chunk of one, has been taken.</summary>
    public void RecordProgress() => Volatile.Write(ref _checks, 0);

    /// <summary>Counts a check at which the stream was costly. Returns the stream's failure if that has evicted it.</summary>
    internal EtcdException? Check()
    {
        var failure = Interlocked.Increment(ref _checks) >= ChecksUntilEviction ? new EtcdException(Error) : null;
        return failure is not null && _evicted.TrySetException(failure) ? failure : null;
    }
}
