using System.Diagnostics;
using System.Runtime.CompilerServices;
using Google.Protobuf;
using Granary.Client;
using Granary.Client.Connections;
using Granary.Protos;
using Grpc.Core;
using KeyValue = Granary.Client.KeyValue;

namespace Granary.Orleans.Server.Stores;

/// <summary>The client's transport in a process with a replica. Each call takes the current route.</summary>
/// <remarks>
/// A call on the local route waits for the server's start or restart. When the route changes, a read in flight is repeated on the new one,
/// and a stream ends so that its watch resumes there. A write in flight keeps its route until its timeout, because it may have been sent.
/// </remarks>
internal sealed class RoutedCalls(CallRoutes routes, Lazy<SupervisedServer> server, ILogger logger) : ICalls, ILocalReads
{
    public TimeSpan CallTimeout => server.Value.CallTimeout;

    public ILogger Logger => logger;

    public bool PassesBatches => true;

    public ILocalReads Local => this;

    public TxnResponse? TryRead(TxnRequest request)
    {
        using var use = TryUseLocal();
        return use?.Run.Calls.Local?.TryRead(request);
    }

    public int TryGet(ReadOnlySpan<Bytes> wanted, long revision, Span<KeyValue?> found)
    {
        using var use = TryUseLocal();
        return use?.Run.Calls.Local?.TryGet(wanted, revision, found) ?? 0;
    }

    public async Task<TResponse> Invoke<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, CancellationToken cancellationToken, TimeSpan? atMost = null)
        where TRequest : IMessage
        where TResponse : class, IMessage<TResponse>
    {
        // On a grain's thread, the store's silo would take that grain for one of its own.
        await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        var start = Stopwatch.GetTimestamp();
        var route = routes.Current;
        if (route.IsLocal && !server.Value.IsRunning)
        {
            // The server is restarting or has failed, which the next periodic review would notice too late for this call.
            route = await routes.Review().WaitAsync(cancellationToken).ConfigureAwait(false);
        }

        for (; ; route = routes.Current)
        {
            using var read = method.Kind == CallKind.Read
                ? CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, route.Replaced)
                : null;
            try
            {
                var token = read?.Token ?? cancellationToken;
                using var open = await Open(route, RemainderOf(atMost, start), token).ConfigureAwait(false);
                return await open.Calls.Invoke(method, request, token, RemainderOf(atMost, start)).ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (read is { IsCancellationRequested: true })
            {
                cancellationToken.ThrowIfCancellationRequested();
            }
            catch (GranaryException full) when (full.Reason == FailureReason.StoreFull)
            {
                throw StoreFaultLog.WithRemedy(full);
            }
        }
    }

    public IAsyncEnumerable<WatchPart> Watch(WatchCreateRequest request, CancellationToken cancellationToken) =>
        Stream((calls, token) => calls.Watch(request, token), cancellationToken);

    public IAsyncEnumerable<WatchPart> WatchWithProgress(WatchCreateRequest request, WatchProgress progress, CancellationToken token) =>
        Stream((calls, routeToken) => calls.WatchWithProgress(request, progress, routeToken), token);

    public IAsyncEnumerable<SnapshotResponse> Snapshot(SnapshotRequest request, CancellationToken cancellationToken) =>
        Stream((calls, token) => calls.Snapshot(request, token), cancellationToken);

    public void Dispose()
    {
        // The host stops the server.
    }

    private ServerRun.Use? TryUseLocal() => routes.Current.IsLocal ? server.Value.TryUseNow() : null;

    private async ValueTask<OpenRoute> Open(CallRoute route, TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (route.Relayed is { } relayed)
        {
            return new OpenRoute(relayed, Use: null);
        }

        try
        {
            if (await server.Value.TryUse(timeout, cancellationToken).ConfigureAwait(false) is { } use)
            {
                return new OpenRoute(use.Run.Calls, use);
            }
        }
        catch (TimeoutException)
        {
            throw new GranaryException("The store of this process is starting.", StatusCode.Unavailable, mayHaveHappened: false);
        }

        throw await server.Value.Ended.ConfigureAwait(false) is { } failure
            ? new GranaryException($"The store of this process has failed: {failure.Message}", StatusCode.Unavailable, false)
            : new ObjectDisposedException(nameof(IGranaryClient), "The application has stopped its store.");
    }

    private TimeSpan RemainderOf(TimeSpan? atMost, long start)
    {
        var timeout = atMost < CallTimeout ? atMost.Value : CallTimeout;
        var remainder = timeout - Stopwatch.GetElapsedTime(start);
        return remainder > TimeSpan.Zero ? remainder : TimeSpan.Zero;
    }

    private async IAsyncEnumerable<T> Stream<T>(
        Func<ICalls, CancellationToken, IAsyncEnumerable<T>> stream, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var route = routes.Current;
        using var ends = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, route.Replaced);
        IAsyncEnumerator<T>? responses = null;
        try
        {
            while (await MoveNext().ConfigureAwait(false))
            {
                yield return responses!.Current;
            }
        }
        finally
        {
            if (responses is not null)
            {
                await responses.DisposeAsync().ConfigureAwait(false);
            }
        }

        async ValueTask<bool> MoveNext()
        {
            try
            {
                if (responses is not null)
                {
                    return await responses.MoveNextAsync().ConfigureAwait(false);
                }

                // Only the first response keeps the server open. It ends a stream that has started, even if the consumer is not reading.
                using var open = await Open(route, CallTimeout, ends.Token).ConfigureAwait(false);
                responses = stream(open.Calls, ends.Token).GetAsyncEnumerator(ends.Token);
                return await responses.MoveNextAsync().ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (ends.IsCancellationRequested)
            {
                cancellationToken.ThrowIfCancellationRequested();
                throw new GranaryException("The calls of this process now go to another replica.", StatusCode.Unavailable, false);
            }
        }
    }

    /// <summary>The transport of a route. The server of this process stays open until this is disposed of.</summary>
    private readonly record struct OpenRoute(ICalls Calls, ServerRun.Use? Use) : IDisposable
    {
        public void Dispose() => Use?.Dispose();
    }
}
