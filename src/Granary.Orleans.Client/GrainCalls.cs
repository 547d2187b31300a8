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
internal sealed class GrainCalls(IGrainFactory grains, GrainCallClientOptions options, TimeProvider time) : DirectCalls(options.CallTimeout, time)
{
    // The number of keys that clients use, which bounds the number of grains on a silo.
    private const int Keys = 64;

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
        try
        {
            var response = await Invoke(token => grains.GetGrain<IUnaryCallGrain>(key).Call(sent, timeout, token), timeout + Grace, cancellationToken).ConfigureAwait(false);
            return method.Parser.ParseFrom(response.Messages[0]);
        }
        catch (RpcException exception) when (exception.StatusCode is StatusCode.Unavailable or StatusCode.DeadlineExceeded)
        {
            Interlocked.CompareExchange(ref _key, (key + 1) % Keys, key);
            throw;
        }
    }

    private async IAsyncEnumerable<T> Stream<T>(string method, IMessage request, Func<byte[], T> parse, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var sent = Wrap(method, request);
        var key = Guid.NewGuid();
        StoreResponse? response = null;
        try
        {
            do
            {
                try
                {
                    var isOpen = response is not null;
                    response = await Invoke(token => isOpen ? Grain().Read(token) : Grain().Open(sent, token), IStreamCallGrain.PollTime + CallTimeout, cancellationToken)
                        .ConfigureAwait(false);
                }
                catch (RpcException exception)
                {
                    cancellationToken.ThrowIfCancellationRequested();

                    // A stream has no deadline. A read without a response means that the gateway is unreachable, so a watch resumes elsewhere.
                    throw Failures.Exception(exception.StatusCode == StatusCode.DeadlineExceeded ? Unavailable("The gateway does not respond.", exception) : exception, mayHaveHappened: false);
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

        IStreamCallGrain Grain() => grains.GetGrain<IStreamCallGrain>(key);

        async Task Close()
        {
            RequestContext.Clear();
            await Grain().Close().ConfigureAwait(false);
        }
    }

    private StoreRequest Wrap(string method, IMessage request) => Activity.Current is { IdFormat: ActivityIdFormat.W3C } span
        ? new StoreRequest(method, request.ToByteArray(), _userName, span.Id, span.TraceStateString)
        : new StoreRequest(method, request.ToByteArray(), _userName, TraceParent: null, TraceState: null);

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
