using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using Google.Protobuf;
using Grpc.Core;

namespace Granary.Client.Connections;

/// <summary>Makes unary calls to one server, and reports a failure so that the caller can determine whether the request may have been sent.</summary>
/// <param name="invoker">The server's channel.</param>
/// <param name="connectTimeout">
/// How long a call waits for a connection. The handler's own timeout is not enough: it opens one connection at a time, and the other calls keep waiting
/// when that fails.
/// </param>
internal sealed class UnaryCalls(CallInvoker invoker, TimeSpan connectTimeout) : IDisposable
{
    private const string ConnectTimedOut = "Timed out connecting to the server.";

    private volatile bool _isDisposed;

    /// <exception cref="RpcException">The server returned an error or did not respond. After a transport failure, the status has the exception.</exception>
    public async Task<TResponse> Call<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, Metadata headers, TimeSpan timeout, CancellationToken cancellationToken)
        where TRequest : IMessage
        where TResponse : class, IMessage<TResponse>
    {
        ThrowIfDisposed();
        if (timeout <= TimeSpan.Zero)
        {
            throw NotSent("The deadline expired before the request was sent.");
        }

        var outgoing = new OutgoingRequest(request);
        using var cancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);

        // The deadline informs the server, but follows the wall clock. This timer is monotonic.
        cancellation.CancelAfter(timeout);
        using var connecting = new CancellationTokenSource(connectTimeout);
        using var registration = connecting.Token.Register(() =>
        {
            if (outgoing.TryAbandon())
            {
                cancellation.Cancel();
            }
        });
        try
        {
            using var call = invoker.AsyncUnaryCall(method.Grpc, host: null, new CallOptions(headers, DateTime.UtcNow + timeout, cancellation.Token), outgoing);
            return await call.ResponseAsync.ConfigureAwait(false);
        }
        catch (RpcException exception) when (!cancellationToken.IsCancellationRequested)
        {
            ThrowIfDisposed();
            throw exception.Status switch
            {
                { StatusCode: StatusCode.Cancelled or StatusCode.DeadlineExceeded } when outgoing.TryAbandon() => NotSent(ConnectTimedOut),
                { StatusCode: StatusCode.Cancelled or StatusCode.DeadlineExceeded } status when cancellation.IsCancellationRequested || status is { StatusCode: StatusCode.DeadlineExceeded, Detail: "" } =>
                    Failure(StatusCode.DeadlineExceeded, string.Create(CultureInfo.InvariantCulture, $"The server did not respond within {timeout.TotalSeconds:0.###} s.")),
                { DebugException: { } cause } when Failures.IsTransportFailure(exception) =>
                    Failure(StatusCode.Unavailable, Failures.IsConnectTimeout(cause) ? ConnectTimedOut : cause.Message, cause),

                // Only the library's texts identify these cases. An incomplete response is worth a retry on another endpoint.
                { Detail: "No grpc-status found on response." } => Failure(StatusCode.Unavailable, "The response was truncated: it has no gRPC status."),
                { Detail: "Failed to deserialize response message." } => Failure(StatusCode.Unavailable, "The server ended the call without a response."),
                { Detail: "Bad gRPC response. HTTP status code: 431" } => Failure(StatusCode.Unknown, exception.Status.Detail),
                { StatusCode: StatusCode.Cancelled, Detail: var detail } when detail.StartsWith("Bad gRPC response.", StringComparison.Ordinal) =>
                    Failure(StatusCode.Unknown, $"The server's response has HTTP status 200, but is not gRPC. {detail}"),
                _ => exception,
            };
        }
    }

    /// <summary>Makes the calls that fail from now on throw <see cref="ObjectDisposedException"/>. Disposing of the channel cancels them.</summary>
    public void Dispose() => _isDisposed = true;

    private static RpcException NotSent(string reason) => Failure(StatusCode.Unavailable, reason, new HttpRequestException(HttpRequestError.ConnectionError));

    private static RpcException Failure(StatusCode code, string detail, Exception? cause = null) => new(new Status(code, detail, cause));

    [SuppressMessage("Maintainability", "CA1513", Justification = "The exception names the client, which is above this layer.")]
    private void ThrowIfDisposed()
    {
        if (_isDisposed)
        {
            throw new ObjectDisposedException("Granary.Client.GranaryClient");
        }
    }
}
