using System.Runtime;
using Granary.Grains.KeyRanges;

namespace Granary.Hosting.Lifetime;

/// <summary>
/// Returns memory to the system after start-up, and after a burst of large responses or events. The runtime collects only when something is allocated,
/// so their garbage would otherwise stay for as long as the server is idle.
/// </summary>
internal sealed class MemoryReturn(ResponseBudget responses, IHostApplicationLifetime lifetime, TimeProvider time) : BackgroundService
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan AfterStart = TimeSpan.FromSeconds(1);

    // Less than this is kept for the next burst.
    private const long WorthwhileBytes = 64L << 20;

    // Start-up leaves less than this. A larger heap belongs to an embedding application, and would take long to compact.
    private const long MaxOfStartBytes = 128L << 20;

    // Below this allocation rate the server is nearly idle, so a short collection pause is harmless.
    private const long QuietBytesPerSecond = 6L << 20;

    private static long CommittedBytes => GC.GetGCMemoryInfo().TotalCommittedBytes;

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        var started = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        using var starting = lifetime.ApplicationStarted.Register(started.SetResult);
        await started.Task.WaitAsync(stoppingToken);
        if (await IsQuietFor(AfterStart, stoppingToken) && CommittedBytes <= MaxOfStartBytes)
        {
            Release();
        }

        var kept = WorthwhileBytes;
        while (true)
        {
            if (await IsQuietFor(Interval, stoppingToken) && CommittedBytes >= kept + WorthwhileBytes)
            {
                Release();
                kept = CommittedBytes;
            }
        }
    }

    private async Task<bool> IsQuietFor(TimeSpan duration, CancellationToken cancellationToken)
    {
        var before = GC.GetTotalAllocatedBytes();
        await Task.Delay(duration, time, cancellationToken);
        return GC.GetTotalAllocatedBytes() - before <= QuietBytesPerSecond * duration.TotalSeconds && responses.Bytes == 0;
    }

    private void Release()
    {
        responses.ForgetChunks();

        // Release as much memory as possible.
        GCSettings.LargeObjectHeapCompactionMode = GCLargeObjectHeapCompactionMode.CompactOnce;
        GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
    }
}
