using System.Runtime.CompilerServices;
using Granary.Protos;
using Grpc.Core;

namespace Granary.Client.Connections;

/// <summary>Makes the gRPC calls that stay on one connection: watches, snapshots, and those of generated clients.</summary>
internal sealed class GrpcStreams(Endpoints endpoints, Tokens tokens, TimeSpan timeout, bool failsFast, TimeProvider time)
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(100);

    private delegate Task<(IDisposable Call, IAsyncStreamReader<T> Responses)> Opener<T>(CallInvoker invoker, CallOptions options);

    /// <summary>Opens a watch stream on which the caller can send further requests, such as progress requests.</summary>
    /// <param name="request">The watch to create.</param>
    /// <param name="opened">Receives the request stream after <paramref name="request"/> has been sent.</param>
    /// <param name="cancellationToken">A token that cancels the watch.</param>
    public async IAsyncEnumerable<WatchPart> Watch(
        WatchCreateRequest request,
        Action<IClientStreamWriter<WatchRequest>>? opened,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var parts = Stream((invoker, options) => OpenWatch(invoker, request, opened, options), isResumable: true, cancellationToken);
        await foreach (var part in parts.ConfigureAwait(false))
        {
            if (part.Refusal is { } reason && tokens.IsRejection(reason))
            {
                tokens.Discard();
                throw Failures.OfWatch(reason);
            }

            yield return part;
        }
    }

    public async IAsyncEnumerable<SnapshotResponse> Snapshot(
        SnapshotRequest request, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        // Until the first chunk arrives, the call can be retried on another endpoint and with a new token.
        var start = time.GetTimestamp();
        var renewals = 0;
        while (true)
        {
            var stream = Stream((invoker, options) => OpenSnapshot(invoker, request, options), isResumable: false, cancellationToken);
            await using var chunks = stream.GetAsyncEnumerator(cancellationToken);
            try
            {
                if (!await chunks.MoveNextAsync().ConfigureAwait(false))
                {
                    yield break;
                }
            }
            catch (GranaryException exception) when (time.GetElapsedTime(start) < timeout && IsRetryable(exception))
            {
                await Task.Delay(RetryInterval, time, cancellationToken).ConfigureAwait(false);
                continue;
            }

            do
            {
                yield return chunks.Current;
            }
            while (await chunks.MoveNextAsync().ConfigureAwait(false));
            yield break;
        }

        bool IsRetryable(GranaryException failure) => failure.InnerException is RpcException cause && tokens.IsRejection(cause)
            ? ++renewals <= Tokens.MaxRenewals
            : failure.StatusCode == StatusCode.Unavailable && !failsFast;
    }

    /// <summary>
    /// Makes one attempt of a call that the other methods cannot express, such as one with trailers. After a rejected token, the next call
    /// logs in again.
    /// </summary>
    /// <param name="call">Makes the call with a generated client. The options have the token, and their headers may be added to.</param>
    /// <param name="cancellationToken">A token that cancels the call.</param>
    /// <exception cref="GranaryException">The server returned an error or did not respond.</exception>
    public async Task<T> Invoke<T>(Func<CallInvoker, CallOptions, Task<T>> call, CancellationToken cancellationToken)
    {
        var endpoint = endpoints.Next();
        var token = await LogIn(endpoint, cancellationToken).ConfigureAwait(false);
        using var connection = endpoint.Acquire();
        try
        {
            return await call(connection.Invoker, new CallOptions([.. token], cancellationToken: cancellationToken)).ConfigureAwait(false);
        }
        catch (Exception exception) when (exception is RpcException || Failures.IsTransportFailure(exception))
        {
            cancellationToken.ThrowIfCancellationRequested();
            throw RecordFailure(connection, token, exception);
        }
    }

    private async IAsyncEnumerable<T> Stream<T>(
        Opener<T> open, bool isResumable, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var endpoint = endpoints.Next();
        var token = await LogIn(endpoint, cancellationToken).ConfigureAwait(false);
        using var connection = endpoint.Acquire();
        var abandoned = isResumable ? connection.Health.Abandoned : CancellationToken.None;
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, abandoned);
        IDisposable? call = null;
        IAsyncStreamReader<T> responses = null!;
        try
        {
            var start = time.GetTimestamp();
            var next = Start();
            while (!await next.EndsWithin(ConnectionHealth.SlowTime).ConfigureAwait(false))
            {
                connection.Health.Examine();

                // If a server refuses a stream at its limit, .NET opens it again without the request that was already written.
                if (isResumable && !failsFast && time.GetElapsedTime(start) > timeout)
                {
                    await ending.CancelAsync().ConfigureAwait(false);
                }
            }

            while (true)
            {
                try
                {
                    if (!await next.ConfigureAwait(false))
                    {
                        yield break;
                    }
                }
                catch (Exception) when (ending.IsCancellationRequested)
                {
                    cancellationToken.ThrowIfCancellationRequested();
                    throw new GranaryException("The server does not respond to the watch.", StatusCode.Unavailable, mayHaveHappened: false);
                }
                catch (Exception exception) when (exception is RpcException || Failures.IsTransportFailure(exception))
                {
                    throw RecordFailure(connection, token, exception);
                }

                yield return responses.Current;
                next = responses.MoveNext(CancellationToken.None);
            }
        }
        finally
        {
            call?.Dispose();
        }

        async Task<bool> Start()
        {
            var options = new CallOptions(token, cancellationToken: ending.Token);
            (call, responses) = await open(connection.Invoker, options).ConfigureAwait(false);
            return await responses.MoveNext(CancellationToken.None).ConfigureAwait(false);
        }
    }

    private static Task<(IDisposable, IAsyncStreamReader<SnapshotResponse>)> OpenSnapshot(
        CallInvoker invoker, SnapshotRequest request, CallOptions options)
    {
        var call = new Maintenance.MaintenanceClient(invoker).Snapshot(request, options);
        return Task.FromResult<(IDisposable, IAsyncStreamReader<SnapshotResponse>)>((call, call.ResponseStream));
    }

    private async Task<(IDisposable, IAsyncStreamReader<WatchPart>)> OpenWatch(
        CallInvoker invoker, WatchCreateRequest request, Action<IClientStreamWriter<WatchRequest>>? opened, CallOptions options)
    {
        // A watch that cannot move to another endpoint should outlast an election.
        var call = invoker.Watch(failsFast ? options : options.WithHeaders(LeaderHeader.AddedTo(options.Headers!)));
        try
        {
            await call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = request }).ConfigureAwait(false);
            opened?.Invoke(call.RequestStream);
            return (call, call.ResponseStream);
        }
        catch (InvalidOperationException exception) when (exception is not ObjectDisposedException)
        {
            // This is how the library reports a stream that broke before its first request was sent.
            call.Dispose();
            throw new IOException(exception.Message, exception);
        }
        catch
        {
            call.Dispose();
            throw;
        }
    }

    private async ValueTask<Metadata> LogIn(Endpoint endpoint, CancellationToken cancellationToken)
    {
        try
        {
            return await tokens.Headers(endpoint, timeout, cancellationToken).ConfigureAwait(false);
        }
        catch (RpcException exception)
        {
            cancellationToken.ThrowIfCancellationRequested();
            throw Failures.Exception(exception, mayHaveHappened: false);
        }
    }

    private GranaryException RecordFailure(Connection connection, Metadata token, Exception exception)
    {
        var failure = exception as RpcException ?? new RpcException(new Status(StatusCode.Unavailable, exception.Message, exception));
        if (tokens.IsRejection(failure))
        {
            tokens.Discard(token);
        }
        else
        {
            connection.Health.RecordFailure(failure);
        }

        return Failures.Exception(failure, mayHaveHappened: false);
    }
}
