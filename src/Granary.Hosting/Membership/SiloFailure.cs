using Orleans.Runtime;

namespace Granary.Hosting.Membership;

/// <summary>Records a fatal silo error, usually that the other silos have declared this one dead. The server must then exit and be restarted.</summary>
internal sealed partial class SiloFailure(ILogger<SiloFailure> logger) : IFatalErrorHandler
{
    private readonly TaskCompletionSource<string> _failed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Completes with a description of the failure.</summary>
    public Task<string> Failed => _failed.Task;

    public bool IsUnexpected(Exception exception) => exception is not (OperationCanceledException or ObjectDisposedException);

    public void OnFatalException(object? sender, string? context, Exception? exception)
    {
        var reason = exception?.Message ?? context ?? "unknown";
        Log.Failed(logger, reason);
        _failed.TrySetResult($"Fatal silo error: {reason}");
    }

    private static partial class Log
    {
        [LoggerMessage(1, LogLevel.Critical, "Fatal silo error: {Reason}")]
        public static partial void Failed(ILogger logger, string reason);
    }
}
