using System.Diagnostics;
using System.Globalization;
using Google.Protobuf;
using Granary.Protos;
using Grpc.Core;

namespace Granary.Client.Connections;

/// <summary>Makes single attempts of unary calls on one connection. A failure shows whether the request may have been sent.</summary>
internal sealed class UnaryCalls(Endpoints all, Connection connection)
{
    private const string ConnectTimedOut = "Timed out connecting to the server.";

    // On a slow link, a larger request can delay a probe.
    private const int UploadBytes = 128 << 10;

    // The size of the requests of all slow calls.
    private long _slowBytes;

    /// <summary>Makes an attempt, and reports its delay or its failure to the connection's health.</summary>
    /// <exception cref="RpcException">The server returned an error or did not respond. A transport failure is in its status.</exception>
    public async Task<TResponse> Call<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, Metadata headers, TimeSpan timeout, CancellationToken cancellationToken)
        where TRequest : IMessage
        where TResponse : class, IMessage<TResponse>
    {
        all.ThrowIfClosed();
        if (timeout <= TimeSpan.Zero)
        {
            throw NotSent("The deadline expired before the request was sent.");
        }

        var outgoing = new OutgoingRequest(request);
        using var attempt = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        string? endReason = null;
        try
        {
            var options = new CallOptions(headers, DateTime.UtcNow + timeout, attempt.Token);
            using var call = connection.Invoker.AsyncUnaryCall(method.Grpc, host: null, options, outgoing);
            var response = call.ResponseAsync;
            await ((Task)response).WaitAsync(ConnectionHealth.SlowTime, CancellationToken.None)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!response.IsCompleted)
            {
                // The deadline informs the server, but follows the wall clock. This timer is monotonic.
                attempt.CancelAfter(timeout > ConnectionHealth.SlowTime ? timeout - ConnectionHealth.SlowTime : TimeSpan.Zero);
                endReason = await Supervise(response, outgoing, request.CalculateSize(), method.Kind, method.MayStallMember)
                    .ConfigureAwait(false);
                if (endReason is not null)
                {
                    await attempt.CancelAsync().ConfigureAwait(false);
                }
            }

            return await response.ConfigureAwait(false);
        }
        catch (RpcException exception) when (!cancellationToken.IsCancellationRequested)
        {
            all.ThrowIfClosed();
            var failure = Explain(exception, outgoing, endReason, timeout, attempt.IsCancellationRequested);
            connection.Health.RecordFailure(failure);
            throw failure;
        }
        catch (RpcException)
        {
            // A caller with a short timeout of its own cancels each call before it is slow.
            connection.Health.Examine();
            throw;
        }
    }

    /// <summary>Makes a read that has no effect on the connection's health.</summary>
    public async Task Probe(RangeRequest request, Metadata headers, TimeSpan timeout)
    {
        using var deadline = new CancellationTokenSource(timeout);
        var options = new CallOptions(headers, DateTime.UtcNow + timeout, deadline.Token);
        using var call = connection.Invoker.AsyncUnaryCall(UnaryMethods.Range.Grpc, host: null, options, new OutgoingRequest(request));
        await call.ResponseAsync.ConfigureAwait(false);
    }

    /// <summary>Restates the failure of an attempt with its cause, in a form that shows whether the request was sent.</summary>
    internal static RpcException Explain(RpcException failure, OutgoingRequest outgoing, string? endReason, TimeSpan timeout, bool isEnded)
    {
        if (failure.StatusCode is not (StatusCode.Cancelled or StatusCode.DeadlineExceeded))
        {
            return ExplainResponse(failure, outgoing);
        }

        if (outgoing.TryAbandon())
        {
            return NotSent(ConnectTimedOut);
        }

        if (endReason is not null)
        {
            return Failure(StatusCode.Unavailable, endReason);
        }

        if (isEnded || failure.Status is { StatusCode: StatusCode.DeadlineExceeded, Detail: "" })
        {
            var seconds = timeout.TotalSeconds.ToString("0.###", CultureInfo.InvariantCulture);
            return Failure(StatusCode.DeadlineExceeded, $"The server did not respond within {seconds} s.");
        }

        return ExplainResponse(failure, outgoing);
    }

    private static RpcException ExplainResponse(RpcException failure, OutgoingRequest outgoing) => failure.Status switch
    {
        { DebugException: { } cause } when Failures.IsTransportFailure(failure) => ExplainTransport(cause, outgoing),

        // Only the library's texts identify these cases. An incomplete response is worth a retry on another endpoint.
        { Detail: "No grpc-status found on response." } =>
            Failure(StatusCode.Unavailable, "The response was truncated: it has no gRPC status."),
        { Detail: "Failed to deserialize response message." } =>
            Failure(StatusCode.Unavailable, "The server ended the call without a response."),
        { Detail: "Bad gRPC response. HTTP status code: 431" } => Failure(StatusCode.Unknown, failure.Status.Detail),
        { StatusCode: StatusCode.Cancelled, Detail: var detail } when detail.StartsWith("Bad gRPC response.", StringComparison.Ordinal) =>
            Failure(StatusCode.Unknown, $"The server's response has HTTP status 200, but is not gRPC. {detail}"),
        _ => failure,
    };

    private static RpcException ExplainTransport(Exception cause, OutgoingRequest outgoing)
    {
        var reason = Failures.IsConnectTimeout(cause) ? ConnectTimedOut : Failures.Describe(cause);
        var failure = Failure(StatusCode.Unavailable, reason, cause);

        // When a connection ends, .NET reports the same error for the requests that still wait to be written as for those in flight.
        return !Failures.IsCertainlyNotSent(failure) && outgoing.TryAbandon() ? NotSent(reason, cause) : failure;
    }

    private static RpcException NotSent(string reason, Exception? cause = null) =>
        Failure(StatusCode.Unavailable, reason, new HttpRequestException(HttpRequestError.ConnectionError, cause?.Message, cause));

    private static RpcException Failure(StatusCode code, string detail, Exception? cause = null) => new(new Status(code, detail, cause));

    // Waits for a slow call. Returns the reason to end it early, or null when it has ended by itself.
    private async Task<string?> Supervise(Task response, OutgoingRequest outgoing, int requestBytes, CallKind kind, bool mayStallMember)
    {
        var start = Stopwatch.GetTimestamp();
        var connectTimeout = all.Settings.ConnectTimeout;
        var abandoned = connection.Health.Abandoned;
        Interlocked.Add(ref _slowBytes, requestBytes);
        try
        {
            do
            {
                // The handler's own timeout is not enough: it opens one socket at a time, and the other calls keep waiting when that fails.
                var waited = ConnectionHealth.SlowTime + Stopwatch.GetElapsedTime(start);
                var isOverdue = connectTimeout > TimeSpan.Zero && waited >= connectTimeout;
                if ((isOverdue || abandoned.IsCancellationRequested) && outgoing.TryAbandon())
                {
                    return ConnectTimedOut;
                }

                // On a slow link, the probe waits behind the requests. Only a call that is cheap to repeat moves in that case.
                var bytesAhead = kind == CallKind.Write ? Interlocked.Read(ref _slowBytes) : requestBytes;
                if (bytesAhead > UploadBytes && connection.Transports.IsEstablished)
                {
                    abandoned = connection.Health.Abandoned;
                }

                // A request that waits for a handshake fails with it, which proves that it was not sent.
                if (abandoned.IsCancellationRequested && connection.Transports.IsEstablished && !mayStallMember)
                {
                    return ConnectionHealth.AbandonedReason;
                }

                connection.Health.Examine();
            }
            while (!await response.EndsWithin(ConnectionHealth.CheckInterval).ConfigureAwait(false));
            return null;
        }
        finally
        {
            Interlocked.Add(ref _slowBytes, -requestBytes);
        }
    }
}
