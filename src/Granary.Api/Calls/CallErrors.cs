using Granary.Mvcc.Errors;
using Grpc.Core;

namespace Granary.Api.Calls;

/// <summary>Maps the exception that ends a call to the error that etcd would return.</summary>
internal sealed partial class CallErrors(LongRunningCalls longRunning, ILogger<CallErrors> logger)
{
    /// <summary>The message for an internal error. The details are only logged.</summary>
    public const string InternalError = "etcdserver: internal error, see the server's log";

    private static readonly EtcdError Internal = new(StatusCode.Unknown, InternalError);
    private static readonly EtcdError Canceled = new(StatusCode.Cancelled, "context canceled");
    private static readonly EtcdError DeadlineExceeded = new(StatusCode.DeadlineExceeded, "context deadline exceeded");

    /// <summary>Creates an error that only one service returns.</summary>
    public static EtcdException Of(StatusCode code, string text) => new(new EtcdError(code, text));

    /// <param name="exception">The exception that ended the call.</param>
    /// <param name="call">The call.</param>
    /// <param name="hidesStatusCode">Whether a service's error keeps only its message, unless it asks the client to try another member.</param>
    public EtcdException Map(Exception exception, CallContext call, bool hidesStatusCode)
    {
        switch (exception)
        {
            case EtcdException etcd:
                return hidesStatusCode && etcd.Error.Code != StatusCode.Unavailable ? Of(StatusCode.Unknown, etcd.Error.Text) : etcd;

            case RequestExpiredException expired:
                return new EtcdException(EtcdError.Timeout, expired.OutcomeUnknown);

            // Fail immediately, so that the client tries another member, or reconnects from the revision that it has reached.
            case OperationCanceledException and not CallerDisconnectedException
                when !call.CancellationToken.IsCancellationRequested && longRunning.IsEnding(call):
                return new EtcdException(EtcdError.Stopped);

            case OperationCanceledException:
                return new EtcdException(call.IsPastDeadline ? DeadlineExceeded : Canceled);

            case TimeoutException or Orleans.Runtime.OrleansException:
                Log.GrainUnreachable(logger, exception, call.Method);
                return new EtcdException(EtcdError.Timeout, outcomeUnknown: true);

            default:
                Log.Unexpected(logger, exception, call.Method, call.Peer, call.Trace?.TraceId.ToString() ?? "none");
                return new EtcdException(Internal);
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1, LogLevel.Error, "{Method} failed unexpectedly; peer {Peer}, trace {Trace}.")]
        public static partial void Unexpected(ILogger logger, Exception exception, string method, string peer, string trace);

        [LoggerMessage(2, LogLevel.Warning, "{Method}: the grain did not respond.")]
        public static partial void GrainUnreachable(ILogger logger, Exception exception, string method);
    }
}
