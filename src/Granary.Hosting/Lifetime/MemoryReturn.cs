using System.Runtime;
using Granary.Grains.KeyRanges;

namespace Granary.Hosting.Lifetime;

/// <summary>
/// Returns memory to the system after start-up, and after a burst of requests. The runtime collects only when something is allocated, so
/// their garbage would otherwise stay for as long as the server is idle.
/// </summary>
internal sealed class MemoryReturn(ResponseBudget responses, IHostApplicationLifetime lifetime, TimeProvider time) : BackgroundService
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan AfterStart = TimeSpan.FromSeconds(1);

    // A server under light load keeps this much for the next burst. A heap below this size is collected in a few tens of milliseconds.
    private const long WorthwhileBytes = 64L << 20;

    // An idle server with such a small heap keeps only this much.
    private const long WorthwhileIdleBytes = 8L << 20;

    // Start-up leaves less than this. A larger heap belongs to an embedding application, and would take long to compact.
    private const long MaxOfStartBytes = 128L << 20;

    // Below this allocation rate the server is nearly idle, so a short collection pause is harmless.
    private const long QuietBytesPerSecond = 6L << 20;

    // Heartbeats, metrics and a few requests per second stay below this rate.
    private const long IdleBytesPerSecond = 256L << 10;

    private static long CommittedBytes => GC.GetGCMemoryInfo().TotalCommittedBytes;

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        var started = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        using var starting = lifetime.ApplicationStarted.Register(started.SetResult);
        await started.Task.WaitAsync(stoppingToken);
        var kept = 0L;
        if (await AllocationRate(AfterStart, stoppingToken) <= QuietBytesPerSecond && CommittedBytes <= MaxOfStartBytes)
        {
            Release();
            kept = CommittedBytes;
        }

        while (true)
        {
            if (IsWorthwhile(await AllocationRate(Interval, stoppingToken), CommittedBytes, kept))
            {
                Release();
                kept = CommittedBytes;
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

    // A large response is sent from memory that is already allocated, so the rate alone would miss it.
    private async Task<double> AllocationRate(TimeSpan duration, CancellationToken cancellationToken)
    {
        var before = GC.GetTotalAllocatedBytes();
        await Task.Delay(duration, time, cancellationToken);
        return responses.Bytes == 0 ? (GC.GetTotalAllocatedBytes() - before) / duration.TotalSeconds : double.PositiveInfinity;
    }

    private void Release()
    {
        responses.Chunks.Clear();

        // Release as much memory as possible.
        GCSettings.LargeObjectHeapCompactionMode = GCLargeObjectHeapCompactionMode.CompactOnce;
        GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
    }
}
