namespace Granary.Storage.Scans;

/// <summary>Makes a thread that runs long scans yield its CPU after each 0.4 ms, while such scans occupy all CPUs.</summary>
/// <remarks>
/// A write wakes several threads in turn. While scans occupy all CPUs, each of them would wait for the scheduler's next tick, which comes
/// every 4 ms on many kernels. But a yield forfeits the rest of a time slice, so a busy thread pool would starve scans that yield,
/// and so would another process. A scan therefore does not yield while requests saturate the server, or while a CPU is left to them.
/// </remarks>
/// <param name="backlog">Returns the number of work items that wait for the thread pool.</param>
/// <param name="occupyAllCpus">Returns whether at least as many long scans are running as there are CPUs.</param>
internal sealed class ScanQuantum(TimeProvider time, Func<long> backlog, Func<bool> occupyAllCpus)
{
    private const int MaxBacklog = 16;

    private static readonly TimeSpan Length = TimeSpan.FromMilliseconds(0.4);

    // Requests complete in groups, so even a saturated thread pool has a backlog only now and then.
    private static readonly TimeSpan SaturationPeriod = TimeSpan.FromMilliseconds(250);

    private long _startedAt;
    private long? _saturatedAt;

    /// <summary>Null if the current thread runs no long scans.</summary>
    [field: ThreadStatic]
    public static ScanQuantum? Current { get; set; }

    public void Start() => _startedAt = time.GetTimestamp();

    /// <summary>Returns whether it has yielded.</summary>
    public bool YieldIfOver()
    {
        var now = time.GetTimestamp();
        if (time.GetElapsedTime(_startedAt, now) < Length)
        {
            return false;
        }

        _saturatedAt = backlog() > MaxBacklog ? now : _saturatedAt;
        var isSaturated = _saturatedAt is { } last && time.GetElapsedTime(last, now) < SaturationPeriod;
        var yields = !isSaturated && occupyAllCpus();
        if (yields)
        {
            Thread.Yield();
        }

        Start();
        return yields;
    }
}
