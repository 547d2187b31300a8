using System.Buffers;
using System.Diagnostics;
using System.Runtime.CompilerServices;
using Google.Protobuf;
using Granary.Client;
using Granary.Client.Connections;
using Granary.Protos;
using Grpc.Core;
using Orleans.Runtime;

namespace Granary.Orleans.Client;

/// <summary>The client's transport over grain calls.</summary>
/// <param name="store">Reaches the grains that serve the calls.</param>
/// <param name="options">The client's options.</param>
/// <param name="gateways">The number of gateways.</param>
/// <param name="maxMessageBytes">The size limit of the Orleans client's messages.</param>
/// <param name="time">The clock of timeouts.</param>
internal sealed class GrainCalls(ICallGrains store, GrainCallClientOptions options, int gateways, int maxMessageBytes, TimeProvider time)
    : DirectCalls(options.CallTimeout, time)
{
    // The number of keys that clients use, which bounds the number of grains on a silo.
    private const int Keys = 64;

    // Consecutive keys may lead to the same gateway.
    private const int AttemptsPerGateway = 4;

    // The client waits this much longer than the server, so that the server records a missed deadline and not a cancellation.
    private static readonly TimeSpan Grace = TimeSpan.FromMilliseconds(250);

    private readonly string? _userName = options.UserName;

    // Orleans sends all calls of one key to one gateway, and gives a new key the next gateway. A failure therefore changes the key.
    private int _key;

    public override IAsyncEnumerable<WatchPart> Watch(WatchCreateRequest request, CancellationToken cancellationToken) =>
        Stream(WatchMethod, new WatchRequest { CreateRequest = request }, static bytes => WatchCalls.Read(new ReadOnlySequence<byte>(bytes)), cancellationToken);

    public override IAsyncEnumerable<SnapshotResponse> Snapshot(SnapshotRequest request, CancellationToken cancellationToken) =>
        Stream(SnapshotMethod, request, SnapshotResponse.Parser.ParseFrom, cancellationToken);

    protected override async Task<TResponse> Attempt<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var key = Volatile.Read(ref _key);
        var sent = Wrap(method.Grpc.FullName, request);

        // Orleans does not fail the calls of a lost connection. A retryable attempt therefore leaves half of the time for another gateway.
        timeout = CanTimeOutEarly(method.Kind) ? timeout / 2 : timeout;
        try
        {
            var response = await Invoke(token => store.Call(key, sent, timeout, token), timeout + Grace, cancellationToken)
                .ConfigureAwait(false);
            return method.Parser.ParseFrom(response.Messages[0]);
        }
        catch (RpcException exception) when (exception.StatusCode is StatusCode.Unavailable or StatusCode.DeadlineExceeded || NeedsAnotherMember(exception))
        {
            Interlocked.CompareExchange(ref _key, (key + 1) % Keys, key);
            throw;
        }
    }

    protected override bool IsRetryable(CallKind kind, RpcException failure, int attempt) =>
        base.IsRetryable(kind, failure, attempt)
        || failure.Status.Detail == StoreResponse.Starting.Detail
        || (failure.StatusCode == StatusCode.DeadlineExceeded && CanTimeOutEarly(kind))
        || (NeedsAnotherMember(failure) && attempt < gateways * AttemptsPerGateway);

    private bool CanTimeOutEarly(CallKind kind) => gateways > 1 && kind != CallKind.Write;

    private bool NeedsAnotherMember(RpcException failure) => gateways > 1 && (Failures.IsNotLeader(failure) || Failures.IsFromLearner(failure));

    private async IAsyncEnumerable<T> Stream<T>(string method, IMessage request, Func<byte[], T> parse, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var key = Guid.NewGuid();
        StoreResponse? response = null;
        try
        {
            do
            {
                try
                {
                    var opening = response is null ? Wrap(method, request) : null;
                    response = await Invoke(
                        token => opening is null ? store.Read(key, token) : store.Open(key, opening, token),
                        IStreamCallGrain.PollTime + CallTimeout,
                        cancellationToken).ConfigureAwait(false);
                }
                catch (RpcException exception)
                {
                    cancellationToken.ThrowIfCancellationRequested();

                    // A stream has no deadline. A read without a response means that the gateway is unreachable, so a watch resumes elsewhere.
                    var failure = exception.StatusCode == StatusCode.DeadlineExceeded ? Unavailable("The gateway does not respond.", exception)
                        : NeedsAnotherMember(exception) ? Unavailable(exception.Status.Detail, exception)
                        : exception;
                    throw Failures.Exception(failure, mayHaveHappened: false);
                }

                foreach (var message in response.Messages)
                {
                    yield return parse(message);
                }
            }
            while (!response.IsLast);
        }
        finally
        {
            if (response is not { IsLast: true })
            {
                // Not awaited, because the gateway may be unreachable. The server then ends the stream when it is idle.
                Close().Ignore();
            }
        }

        async Task Close()
        {
            RequestContext.Clear();
            await store.Close(key).ConfigureAwait(false);
        }
    }

    /// <exception cref="RpcException">The request is too large.</exception>
    private StoreRequest Wrap(string method, IMessage request)
    {
        // Orleans would close the connection, and send the message again on each new one.
        var (bytes, maxBytes) = (request.CalculateSize(), maxMessageBytes - StoreResponse.EnvelopeBytes);
        if (bytes > maxBytes)
        {
            throw new RpcException(new Status(StatusCode.ResourceExhausted, $"The request has {bytes} bytes, but an Orleans message holds only {maxBytes}. Split the value or the transaction."));
        }

        var span = Activity.Current is { IdFormat: ActivityIdFormat.W3C } current ? current : null;
        return new StoreRequest(method, request.ToByteArray(), _userName, span?.Id, span?.TraceStateString);
    }

    /// <exception cref="RpcException">The server or Orleans has reported a failure, or the call has timed out or was canceled.</exception>
    private static async Task<StoreResponse> Invoke(Func<CancellationToken, Task<StoreResponse>> call, TimeSpan timeout, CancellationToken cancellationToken)
    {
        using var ends = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        ends.CancelAfter(timeout);

        // The caller's request context may hold types that the server cannot deserialize.
        RequestContext.Clear();
        StoreResponse response;
        try
        {
            ends.Token.ThrowIfCancellationRequested();
            var calling = call(ends.Token);
            calling.Ignore();
            response = await calling.WaitAsync(ends.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (ends.IsCancellationRequested)
        {
            throw new RpcException(cancellationToken.IsCancellationRequested ? Status.DefaultCancelled : new Status(StatusCode.DeadlineExceeded, "context deadline exceeded"));
        }
        catch (Exception exception) when (exception is OrleansException or TimeoutException or OperationCanceledException)
        {
            throw Unavailable($"The grain call has failed: {exception.Message}", exception);
        }

        return response.Code == (int)StatusCode.OK ? response : throw new RpcException(new Status((StatusCode)response.Code, response.Detail));
    }

    private static RpcException Unavailable(string detail, Exception cause) => new(new Status(StatusCode.Unavailable, detail, cause));
}
