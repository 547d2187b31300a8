using System.Diagnostics;
using Granary.Hosting.GrpcTransport;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Grpc.Core;

namespace Granary.Api.Calls;

/// <summary>Maps the exception that ends a call to the status that etcd would return.</summary>
internal sealed partial class CallErrors(LongRunningCalls longRunning, ILogger<CallErrors> logger)
{
    /// <summary>The message for an internal error. The details are only logged.</summary>
    public const string InternalError = "etcdserver: internal error, see the server's log";

    /// <summary>The message for a call whose deadline has passed.</summary>
    public const string DeadlineExceeded = "context deadline exceeded";

    public static RpcException Of(EtcdError error) => new(new Status(error.Code, error.Text));

    /// <summary>The error for an unparsable message on a stream. For a single request, the gRPC library reports it itself.</summary>
    public static RpcException NoMessage() => new(new Status(StatusCode.Internal, "grpc: failed to unmarshal the received message"));

    /// <summary>Throws the error of a request validation, if there is one.</summary>
    public static void ThrowIf(EtcdError? error)
    {
        if (error is not null)
        {
            throw Of(error);
        }
    }

    /// <summary>Makes a check that throws an <see cref="EtcdException"/> outside of any call to a grain.</summary>
    public static void Run(Func<Caller> check)
    {
        try
        {
            check();
        }
        catch (EtcdException exception)
        {
            throw Of(exception.Error);
        }
    }

    /// <summary>Whether a stream ended because its client disconnected. The gRPC library throws different exceptions depending on when it notices.</summary>
    public static bool IsDeparture(Exception exception, ServerCallContext context) =>
        exception is IOException
        || (exception is OperationCanceledException or InvalidOperationException && context.CancellationToken.IsCancellationRequested);

    /// <summary>The status of a call that the client has abandoned, although the client no longer receives it.</summary>
    public static RpcException Left(ServerCallContext context) => context.Deadline <= DateTime.UtcNow
        ? new RpcException(new Status(StatusCode.DeadlineExceeded, DeadlineExceeded))
        : new RpcException(new Status(StatusCode.Cancelled, "context canceled"));

    public async ValueTask<RpcException> Map(Exception exception, ServerCallContext context)
    {
        switch (exception)
        {
            case RpcException mapped:
                return mapped;

            case EtcdException etcd:
                if (etcd.OutcomeUnknown)
                {
                    await SendHeaders(context);
                }

                return Of(etcd.Error);

            // Fail immediately, so that the client tries another member, or reconnects from the revision that it has reached.
            case OperationCanceledException when !context.CancellationToken.IsCancellationRequested && longRunning.AreEnding:
                return Of(EtcdError.Stopped);

            case OperationCanceledException:
            case InvalidOperationException when IsDeparture(exception, context):
                return Left(context);

            case TimeoutException or Orleans.Runtime.OrleansException:
                Log.GrainUnreachable(logger, exception, context.Method);
                await SendHeaders(context);
                return Of(EtcdError.Timeout);

            default:
                Log.Unexpected(logger, exception, context.Method, Activity.Current?.TraceId.ToString() ?? context.Identifier());
                return new RpcException(new Status(StatusCode.Unknown, InternalError));
        }
    }

    // A client may retry a call until it has received headers. Send them to prevent a retry of a write that may have been committed.
    private static async Task SendHeaders(ServerCallContext context)
    {
        try
        {
            await context.WriteResponseHeadersAsync([]);
        }
        catch (Exception exception) when (exception is InvalidOperationException or OperationCanceledException or IOException)
        {
            // The headers have already been sent, or the client has disconnected.
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1, LogLevel.Error, "{Method} failed unexpectedly; trace {Trace}.")]
        public static partial void Unexpected(ILogger logger, Exception exception, string method, string trace);

        [LoggerMessage(2, LogLevel.Warning, "{Method}: the grain did not respond.")]
        public static partial void GrainUnreachable(ILogger logger, Exception exception, string method);
    }
}
