using System.Runtime;
using Granary.Grains.KeyRanges;

namespace Granary.Server.Hosting;

/// <summary>
/// Gives memory back to the system after the start, and after a burst of large answers or events. The runtime by itself collects only when something is
/// allocated, so what they have left would stay for as long as the server is quiet.
/// </summary>
internal sealed class MemoryReturn(AnswerBudget answers, IHostApplicationLifetime lifetime, TimeProvider time) : BackgroundService
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan AfterStart = TimeSpan.FromSeconds(1);

    // Less than this is kept for the next burst.
    private const long WorthwhileBytes = 64L << 20;

    // A start leaves less. A larger heap is that of a program with the server in it, and would take long to compact.
    private const long MostOfStartBytes = 128L << 20;

    // Allocated: a server that does no more has little to do, and a collection that stops it for a moment disturbs nobody.
    private const long QuietBytesPerSecond = 6L << 20;

    private static long CommittedBytes => GC.GetGCMemoryInfo().TotalCommittedBytes;

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        var started = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        using var starting = lifetime.ApplicationStarted.Register(started.SetResult);
        await started.Task.WaitAsync(stoppingToken);
        if (await IsQuietFor(AfterStart, stoppingToken) && CommittedBytes <= MostOfStartBytes)
        {
            GiveBack();
        }

        var kept = WorthwhileBytes;
        while (true)
        {
            if (await IsQuietFor(Interval, stoppingToken) && CommittedBytes >= kept + WorthwhileBytes)
            {
                GiveBack();
                kept = CommittedBytes;
            }
        }
    }

    private async Task<bool> IsQuietFor(TimeSpan duration, CancellationToken cancellationToken)
    {
        var before = GC.GetTotalAllocatedBytes();
        await Task.Delay(duration, time, cancellationToken);
        return GC.GetTotalAllocatedBytes() - before <= QuietBytesPerSecond * duration.TotalSeconds && answers.Bytes == 0;
    }

    private void GiveBack()
    {
        answers.ForgetPieces();

        // Gives back what it can, and not only part of it.
        GCSettings.LargeObjectHeapCompactionMode = GCLargeObjectHeapCompactionMode.CompactOnce;
        GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
    }
}
