using System.Diagnostics;
using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Api.Identity;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Grpc.Core;
using Grpc.Core.Interceptors;

namespace Granary.Api.Audit;

/// <summary>Records calls in the audit log before their response is sent: calls that may write, logins, and all denied calls.</summary>
internal sealed partial class AuditInterceptor(AuditLog audit, Callers callers, CallErrors errors, ILogger<AuditInterceptor> logger) : Interceptor
{
    // Matched by message, because some services change the status code.
    private static readonly HashSet<string> Refusals =
    [
        EtcdError.UserEmpty.Text, EtcdError.PermissionDenied.Text, EtcdError.InvalidAuthToken.Text, EtcdError.AuthOldRevision.Text, EtcdError.AuthFailed.Text,
        EtcdError.UserWithoutPassword.Text,
    ];

    public override async Task<TResponse> UnaryServerHandler<TRequest, TResponse>(
        TRequest request, ServerCallContext context, UnaryServerMethod<TRequest, TResponse> continuation)
    {
        // Resolve the user first, because the call may invalidate its token.
        var user = UserOf(request as IMessage, context);
        TResponse response;
        try
        {
            response = await continuation(request, context);
        }
        catch (RpcException exception)
        {
            await Note(request as IMessage, user, context, exception.Status);
            throw;
        }

        await Note(request as IMessage, user, context, Status.DefaultSuccess);
        return response;
    }

    public override async Task ServerStreamingServerHandler<TRequest, TResponse>(
        TRequest request, IServerStreamWriter<TResponse> responseStream, ServerCallContext context, ServerStreamingServerMethod<TRequest, TResponse> continuation)
    {
        var user = UserOf(request as IMessage, context);
        var isNoted = false;
        try
        {
            // Record the call before its first response, so that no data leaves without an audit entry.
            await continuation(
                request,
                new Noted<TResponse>(responseStream, async _ =>
                {
                    if (!isNoted)
                    {
                        isNoted = true;
                        await Note(request as IMessage, user, context, Status.DefaultSuccess);
                    }
                }),
                context);
        }
        catch (RpcException exception)
        {
            await Note(request as IMessage, user, context, exception.Status);
            throw;
        }
    }

    public override async Task DuplexStreamingServerHandler<TRequest, TResponse>(
        IAsyncStreamReader<TRequest> requestStream,
        IServerStreamWriter<TResponse> responseStream,
        ServerCallContext context,
        DuplexStreamingServerMethod<TRequest, TResponse> continuation)
    {
        var user = callers.NameOf(context);
        try
        {
            await continuation(
                requestStream,
                new Noted<TResponse>(responseStream, response => RefusalOfWatch(response) is { } status ? Note(request: null, user, context, status) : default),
                context);
        }
        catch (RpcException exception)
        {
            await Note(request: null, user, context, exception.Status);
            throw;
        }
    }

    private string? UserOf(IMessage? request, ServerCallContext context) =>
        request is AuthenticateRequest logIn ? AuditedRequest.Short(logIn.Name) : callers.NameOf(context);

    private async ValueTask Note(IMessage? request, string? user, ServerCallContext context, Status status)
    {
        if ((request is null || !AuditedRequest.MayWrite(request)) && !IsRefusal(status))
        {
            return;
        }

        try
        {
            audit.Write(new AuditEntry(context.Method, user, context.Peer, request, status, Activity.Current?.TraceId.ToString()));
        }
        catch (Exception exception)
        {
            // A call that cannot be audited does not get its response. The caller is told that the outcome is unknown.
            LogNotWritten(logger, exception.Message);
            throw await errors.Map(new EtcdException(EtcdError.Timeout, outcomeUnknown: true), context);
        }
    }

    // A watcher is denied in a response, and its stream continues.
    private static Status? RefusalOfWatch(object? response) =>
        response is WatchResponse { Created: true, Canceled: true } refused && refused.CancelReason.StartsWith("rpc error", StringComparison.Ordinal)
            ? new Status(StatusCode.PermissionDenied, refused.CancelReason)
            : null;

    /// <summary>Whether a call failed authentication or authorization.</summary>
    public static bool IsRefusal(Status status) =>
        status.StatusCode is StatusCode.PermissionDenied or StatusCode.Unauthenticated || Refusals.Contains(status.Detail);

    private sealed class Noted<T>(IServerStreamWriter<T> inner, Func<object?, ValueTask> note) : IServerStreamWriter<T>
    {
        public WriteOptions? WriteOptions
        {
            get => inner.WriteOptions;
            set => inner.WriteOptions = value;
        }

        public Task WriteAsync(T message) => WriteAsync(message, CancellationToken.None);

        public async Task WriteAsync(T message, CancellationToken cancellationToken)
        {
            await note(message);
            await inner.WriteAsync(message, cancellationToken);
        }
    }

    [LoggerMessage(1, LogLevel.Critical, "Cannot write the audit log; audited calls fail instead of returning their response: {Reason}")]
    public static partial void LogNotWritten(ILogger logger, string reason);
}
