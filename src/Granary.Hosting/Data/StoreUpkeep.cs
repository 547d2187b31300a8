using Granary.Storage.Stores.Rocks;
using Microsoft.Extensions.Logging;

namespace Granary.Hosting.Data;

/// <summary>
/// Checks a store for failures of its background work, makes it use blob files once it gets many large values, and collects their garbage,
/// until it is disposed. An idle store without large values is not polled.
/// </summary>
internal sealed partial class StoreUpkeep : IDisposable
{
    // A store with less gains little, and stays readable for earlier releases.
    private const long MinLargeValueBytes = 32 << 20;

    private const long MinGarbageBytes = 256 << 20;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(30);

    // Other processes can fill the disk, which makes a garbage collection due without any activity of the store.
    private static readonly TimeSpan IdleBlobInterval = TimeSpan.FromSeconds(10);

    private readonly TaskCompletionSource _disposed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <param name="store">The store. Closing it aborts a garbage collection, and waits for that.</param>
    /// <param name="mayUseBlobFiles">Returns whether the store may start to use blob files now.</param>
    /// <param name="logger">Logs that start, and failures.</param>
    /// <param name="ballast">Is restored while the store is active; null if it has none.</param>
    public StoreUpkeep(RocksStore store, Func<bool> mayUseBlobFiles, ILogger logger, Ballast? ballast) =>
        _ = Run(store, mayUseBlobFiles, logger, ballast);

    public void Dispose() => _disposed.TrySetResult();

    private async Task Run(RocksStore store, Func<bool> mayUseBlobFiles, ILogger logger, Ballast? ballast)
    {
        var activity = store.Activity.Next();
        while (await Wait(_disposed.Task, Interval).ConfigureAwait(false))
        {
            try
            {
                // Read before the check, so that work that fails after the check is followed by another.
                var isBusy = activity.IsCompleted || store.Statistics is not { RunningCompactionsCount: 0, RunningFlushesCount: 0 };
                activity = store.Activity.Next();
                store.CheckForFailure();
                ballast?.Restore();
                var wantsBlobFiles = !store.UsesBlobFiles && store.LargeValueBytes >= MinLargeValueBytes;
                if (wantsBlobFiles && mayUseBlobFiles())
                {
                    store.UseBlobFiles();
                    LogStarted(logger);
                }

                if (store.UsesBlobFiles)
                {
                    await Task.Factory.StartNew(
                        () => store.CollectGarbage(MinGarbageBytes), default, TaskCreationOptions.LongRunning, TaskScheduler.Default);
                }

                if (!isBusy && !wantsBlobFiles)
                {
                    await Wait(activity, store.UsesBlobFiles ? IdleBlobInterval : Timeout.InfiniteTimeSpan).ConfigureAwait(false);
                }
            }
            catch (Exception exception) when (exception is IOException or RocksException)
            {
                LogFailed(logger, exception.Message);
                await Wait(_disposed.Task, RetryInterval).ConfigureAwait(false);
            }
            catch (ObjectDisposedException)
            {
                return;
            }
        }
    }

    // Waits for a task or a timeout. Returns false if this instance has been disposed of.
    private async Task<bool> Wait(Task task, TimeSpan timeout)
    {
        using var ended = new CancellationTokenSource();
        await Task.WhenAny(task, _disposed.Task, Task.Delay(timeout, ended.Token)).ConfigureAwait(false);
        await ended.CancelAsync().ConfigureAwait(false);
        return !_disposed.Task.IsCompleted;
    }

    [LoggerMessage(1, LogLevel.Information, "Large values are now stored in blob files. Releases without them cannot open this store.")]
    private static partial void LogStarted(ILogger logger);

    [LoggerMessage(2, LogLevel.Warning, "Could not maintain the store's blob files; the data is unchanged: {Reason}")]
    private static partial void LogFailed(ILogger logger, string reason);
}
