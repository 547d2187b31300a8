using Granary.Client;
using Grpc.Core;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Orleans;

/// <summary>Logs the faults of the store that need an operator. Orleans retries some writes for minutes without logging why.</summary>
internal sealed partial class StoreFaultLog(ILogger<StoreFaultLog> logger)
{
    private const long FullStoreIntervalMilliseconds = 60_000;

    private long _nextFullStoreReport;

    public static StoreFaultLog None { get; } = new(NullLogger<StoreFaultLog>.Instance);

    /// <summary>Awaits a provider's write, and reports a full store.</summary>
    public async Task<T> Observe<T>(Task<T> write)
    {
        try
        {
            return await write;
        }
        catch (GranaryException exception) when (IsFull(exception) && Environment.TickCount64 >= Volatile.Read(ref _nextFullStoreReport))
        {
            Volatile.Write(ref _nextFullStoreReport, Environment.TickCount64 + FullStoreIntervalMilliseconds);
            LogFull(logger, exception.Message);
            throw;
        }
    }

    public void ReportMissingRow(string key) => LogMissingRow(logger, key);

    // A rate limit has the same code.
    private static bool IsFull(GranaryException exception) =>
        exception.StatusCode == StatusCode.ResourceExhausted && exception.Message.Contains("space exceeded", StringComparison.Ordinal);

    [LoggerMessage(
        1,
        LogLevel.Error,
        "The store is full, so grains cannot save, and silos can neither join nor leave: {Reason}. Compact and defragment it, or raise " +
        "--quota-backend-bytes, and then run `etcdctl alarm disarm`. Set --auto-compaction-retention, so that history does not fill it.")]
    private static partial void LogFull(ILogger logger, string reason);

    [LoggerMessage(
        2,
        LogLevel.Critical,
        "This silo's membership row {Key} is missing: it was deleted, or the store was restored or has lost its data. A silo that starts " +
        "now forms a second cluster, in which grains are activated twice. Stop all silos of this cluster, and then start them again.")]
    private static partial void LogMissingRow(ILogger logger, string key);
}
