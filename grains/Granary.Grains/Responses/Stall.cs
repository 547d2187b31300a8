using Granary.Mvcc.Errors;
using Grpc.Core;

namespace Granary.Grains.Responses;

/// <summary>Evicts a call that holds a view or scarce memory, and whose client has stopped reading. It is thread-safe.</summary>
/// <remarks>
/// The limits are long, because Linux wakes a sender only when a third of the socket's buffer is free. That takes a steady client of
/// 10 KB/s over two minutes.
/// </remarks>
/// <param name="maxSeconds">For how long the call may be costly without any progress. Its owner checks once a second.</param>
public sealed class Stall(int maxSeconds)
{
    /// <summary>No other call waits for a watch stream.</summary>
    public const int WatchSeconds = 300;

    /// <summary>A large response is costly only while other calls wait for its memory.</summary>
    public const int ResponseSeconds = 60;

    // Clients retry a read, and resume a watch, after this status code.
    private static readonly EtcdError Error = new(StatusCode.Unavailable, "granary: the stream is not being read");

    private readonly TaskCompletionSource _evicted = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _checks;

    /// <summary>Faults when the stream is evicted. Its sender must then abandon the write in progress, and close the stream.</summary>
    public Task Evicted => _evicted.Task;

    /// <summary>Whether there was progress since the last check.</summary>
    internal bool HasProgressed => Volatile.Read(ref _checks) == 0;

    /// <summary>Records that a response, or a chunk of one, has been taken.</summary>
    public void RecordProgress() => Volatile.Write(ref _checks, 0);

    /// <summary>Counts a check at which the stream was costly. Returns the stream's failure if that has evicted it.</summary>
    public EtcdException? Check()
    {
        var failure = Interlocked.Increment(ref _checks) >= maxSeconds ? new EtcdException(Error) : null;
        return failure is not null && _evicted.TrySetException(failure) ? failure : null;
    }
}
