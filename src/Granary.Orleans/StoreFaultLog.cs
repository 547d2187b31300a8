using Granary.Client;
using Granary.Platform;
using Grpc.Core;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Orleans;

/// <summary>Logs the faults of the store that need an operator. Orleans retries some writes for minutes without logging why.</summary>
internal sealed partial class StoreFaultLog(ILogger<StoreFaultLog> logger)
{
    private readonly MessageThrottle _fullStoreReports = new(TimeProvider.System, TimeSpan.FromMinutes(1));

    public static StoreFaultLog None { get; } = new(NullLogger<StoreFaultLog>.Instance);

    /// <summary>Names the setting. The server cannot, because etcd's clients compare its whole message.</summary>
    public static GranaryException WithRemedy(GranaryException full) => new(
        $"{ErrorTexts.StoreFull}: delete data, or raise Granary:QuotaBackendBytes (--quota-backend-bytes), " +
        "and check the free disk space",
        full.StatusCode,
        full.MayHaveHappened,
        full.InnerException);

    /// <summary>Whether a write is too large for the server. One that is far too large is rejected by gRPC, without a reason.</summary>
    public static bool IsOverLimit(GranaryException failure) =>
        failure is { Reason: FailureReason.TooManyOperations or FailureReason.RequestTooLarge }
            or { Reason: FailureReason.Other, StatusCode: StatusCode.ResourceExhausted };

    /// <summary>Awaits a provider's write, and reports a full store. The error for a limit of the server gets its remedy.</summary>
    public async Task<T> Observe<T>(Task<T> write)
    {
        try
        {
            return await write;
        }
        catch (GranaryException exception) when (exception.Reason == FailureReason.StoreFull)
        {
            if (_fullStoreReports.TryPass())
            {
                LogFull(logger, ErrorTexts.StoreFull);
            }

            throw WithRemedy(exception);
        }
        catch (GranaryException limit) when (IsOverLimit(limit))
        {
            var setting = limit.Reason == FailureReason.TooManyOperations
                ? "--max-txn-ops to at least its default of 128"
                : "--max-request-bytes to at least its default of 1.5 MiB, and above PieceBytes";
            var remedy = $"{limit.Message}: raise the server's {setting}, or change fewer indexed values and items in one write";
            throw new GranaryException(remedy, limit.StatusCode, limit.MayHaveHappened, limit.InnerException);
        }
    }

    public void ReportLargeState(Bytes key, int bytes, long limit, string suffix) => LogLargeState(logger, key, bytes, limit, suffix);

    [LoggerMessage(
        1,
        LogLevel.Error,
        "The store is full, so grains cannot save: {Reason}. Delete data, or raise --quota-backend-bytes. Unless the store has " +
        "--auto-compaction-mode=adaptive, silos can neither join nor leave, and you must compact it and run `etcdctl alarm disarm`.")]
    private static partial void LogFull(ILogger logger, string reason);

    [LoggerMessage(
        3,
        LogLevel.Warning,
        "The state of {Key} has {Bytes} bytes, and cannot be saved once it has more than {Limit}. Split it among grains, or for an " +
        "event-sourced grain, store its state instead of its log.{Suffix}")]
    private static partial void LogLargeState(ILogger logger, Bytes key, int bytes, long limit, string suffix);
}
