using Granary.Storage.Stores.Rocks;
using Microsoft.Extensions.Logging;

namespace Granary.Hosting.Data;

/// <summary>
/// Checks a store for failures of its background work, makes it use blob files once it gets many large values, and collects their garbage,
/// until it is disposed.
/// </summary>
internal sealed partial class StoreUpkeep : IDisposable
{
    // A store with less gains little, and stays readable for earlier releases.
    private const long MinLargeValueBytes = 32 << 20;

    private const long MinGarbageBytes = 256 << 20;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(30);

    private readonly PeriodicTimer _timer = new(Interval);

    /// <param name="store">The store. Closing it aborts a garbage collection, and waits for that.</param>
    /// <param name="mayUseBlobFiles">Returns whether the store may start to use blob files now.</param>
    /// <param name="logger">Logs that start, and failures.</param>
    public StoreUpkeep(RocksStore store, Func<bool> mayUseBlobFiles, ILogger logger) => _ = Run(store, mayUseBlobFiles, logger);

    public void Dispose() => _timer.Dispose();

    private async Task Run(RocksStore store, Func<bool> mayUseBlobFiles, ILogger logger)
    {
        while (await _timer.WaitForNextTickAsync().ConfigureAwait(false))
        {
            try
            {
                store.CheckForFailure();
                if (!store.UsesBlobFiles && store.LargeValueBytes >= MinLargeValueBytes && mayUseBlobFiles())
                {
                    store.UseBlobFiles();
                    LogStarted(logger);
                }

                if (store.UsesBlobFiles)
                {
                    await Task.Factory.StartNew(
                        () => store.CollectGarbage(MinGarbageBytes), default, TaskCreationOptions.LongRunning, TaskScheduler.Default);
                }

                _timer.Period = Interval;
            }
            catch (Exception exception) when (exception is IOException or RocksException)
            {
                LogFailed(logger, exception.Message);
                _timer.Period = RetryInterval;
            }
            catch (ObjectDisposedException)
            {
                return;
            }
        }
    }

    [LoggerMessage(1, LogLevel.Information, "Large values are now stored in blob files. Releases without them cannot open this store.")]
    private static partial void LogStarted(ILogger logger);

    [LoggerMessage(2, LogLevel.Warning, "Could not maintain the store's blob files; the data is unchanged: {Reason}")]
    private static partial void LogFailed(ILogger logger, string reason);
}
