namespace Granary.Hosting.Memory;

/// <summary>
/// Returns memory to the system after start-up, and after a burst of requests. The runtime collects only when something is allocated, so
/// their garbage would otherwise stay for as long as the server is idle.
/// </summary>
internal sealed class MemoryReturn(IServerHeap heap, TimeProvider time) : BackgroundService
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(10);

    // A server under light load keeps this much for the next burst. A heap below this size is collected in a few tens of milliseconds.
    private const long WorthwhileBytes = 64L << 20;

    // An idle server with such a small heap keeps only this much.
    private const long WorthwhileIdleBytes = 8L << 20;

    // Start-up leaves less than this. A larger heap holds data, and would take long to compact.
    private const long MaxOfStartBytes = 128L << 20;

    // Below this allocation rate the server is nearly idle, so a short collection pause is harmless.
    private const long QuietBytesPerSecond = 6L << 20;

    // Heartbeats, metrics and a few requests per second stay below this rate.
    private const long IdleBytesPerSecond = 256L << 10;

    private long _keptBytes;

    // The client ports open after this. Later the pause would delay clients, and in a rolling restart the quorum depends on this member.
    public override Task StartAsync(CancellationToken cancellationToken)
    {
        if (heap.CommittedBytes <= MaxOfStartBytes)
        {
            Release();
        }

        return base.StartAsync(cancellationToken);
    }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        while (true)
        {
            if (IsWorthwhile(await AllocationRate(stoppingToken), heap.CommittedBytes, _keptBytes))
            {
                Release();
            }
        }
    }

    /// <summary>Whether to collect a heap that had <paramref name="kept"/> bytes after the last release.</summary>
    private static bool IsWorthwhile(double bytesPerSecond, long committed, long kept)
    {
        if (bytesPerSecond <= IdleBytesPerSecond && kept < WorthwhileBytes)
        {
            return committed >= kept + WorthwhileIdleBytes;
        }

        return bytesPerSecond <= QuietBytesPerSecond && committed >= kept + WorthwhileBytes;
    }

    private void Release()
    {
        heap.Release();
        _keptBytes = heap.CommittedBytes;
    }

    // The rate alone would miss a large response, which is sent from memory that is already allocated. It would also miss the load of a
    // server that lacks CPU time, whose pause would last seconds.
    private async Task<double> AllocationRate(CancellationToken cancellationToken)
    {
        var before = heap.AllocatedBytes;
        await Task.Delay(Interval, time, cancellationToken);
        return heap.HasWaitingClients ? double.PositiveInfinity : (heap.AllocatedBytes - before) / Interval.TotalSeconds;
    }
}
