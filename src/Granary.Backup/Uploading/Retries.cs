using System.Collections.Concurrent;
using Granary.Platform;
using Microsoft.Extensions.Logging;

namespace Granary.Backup.Uploading;

/// <summary>Runs the backup's operations, and reports their failures. No failure may reach the server, whatever its type.</summary>
internal sealed partial class Retries(BackupMonitor monitor, TimeProvider time, ILogger logger)
{
    private static readonly Backoff Delays = new(TimeSpan.FromMilliseconds(100), TimeSpan.FromSeconds(2));
    private static readonly TimeSpan LogInterval = TimeSpan.FromMinutes(1);

    // The operations that are failing.
    private readonly ConcurrentDictionary<string, MessageThrottle> _failing = new();

    /// <summary>Retries an operation until it succeeds.</summary>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    public void Run(string operation, Action run, CancellationToken cancellationToken)
    {
        for (var failures = 1; !Try(operation, run, cancellationToken); failures++)
        {
            cancellationToken.WaitHandle.WaitOne(Delays.After(failures));
        }
    }

    /// <summary>Runs an operation once, and returns whether it succeeded.</summary>
    /// <param name="operation">What it does, as a verb phrase.</param>
    /// <param name="run">The operation.</param>
    /// <param name="cancellationToken">The token that the operation observes.</param>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    public bool Try(string operation, Action run, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        try
        {
            run();
        }
        catch (Exception exception)
        {
            cancellationToken.ThrowIfCancellationRequested();
            monitor.Failures.Add(1);
            monitor.SetError(operation, exception.Message);
            if (_failing.GetOrAdd(operation, _ => new MessageThrottle(time, LogInterval)).TryPass())
            {
                LogFailed(logger, exception is IOException or UnauthorizedAccessException or InvalidDataException ? null : exception, operation, exception.Message);
            }

            return false;
        }

        monitor.ClearError(operation);
        if (_failing.TryRemove(operation, out _))
        {
            LogRecovered(logger, operation);
        }

        return true;
    }

    [LoggerMessage(1, LogLevel.Warning, "The backup cannot {Operation}, and will retry: {Reason}")]
    private static partial void LogFailed(ILogger logger, Exception? exception, string operation, string reason);

    [LoggerMessage(2, LogLevel.Information, "The backup can {Operation} again.")]
    private static partial void LogRecovered(ILogger logger, string operation);
}
