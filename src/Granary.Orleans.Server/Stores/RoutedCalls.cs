using System.Diagnostics;
using System.Runtime.CompilerServices;
using Google.Protobuf;
using Granary.Client;
using Granary.Client.Connections;
using Granary.Protos;
using Grpc.Core;

namespace Granary.Orleans.Server.Stores;

/// <summary>The client's transport in a process with a replica. Each call takes the current route.</summary>
/// <remarks>
/// When the route changes, a read in flight is repeated on the new one, and a stream ends so that its watch resumes there. A write in
/// flight keeps its route until its timeout, because it may already have been sent.
/// </remarks>
internal sealed class RoutedCalls(CallRoutes routes, Lazy<SupervisedServer> server, ILogger logger) : ICalls
{
    private readonly SupervisedCalls _local = new(server);

    public TimeSpan CallTimeout => server.Value.CallTimeout;

    public ILogger Logger => logger;

    public async Task<TResponse> Invoke<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, CancellationToken cancellationToken, TimeSpan? atMost = null)
        where TRequest : IMessage
        where TResponse : class, IMessage<TResponse>
    {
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
                return await CallsOf(route).Invoke(method, request, token, RemainderOf(atMost, start)).ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (read is { IsCancellationRequested: true })
            {
                cancellationToken.ThrowIfCancellationRequested();
            }
            catch (GranaryException full) when (full.Message == GranaryException.NoSpace)
            {
                throw StoreFaultLog.WithRemedy(full);
            }
        }
    }

    public IAsyncEnumerable<WatchPart> Watch(WatchCreateRequest request, CancellationToken cancellationToken) =>
        Stream((calls, token) => calls.Watch(request, token), cancellationToken);

    public IAsyncEnumerable<SnapshotResponse> Snapshot(SnapshotRequest request, CancellationToken cancellationToken) =>
        Stream((calls, token) => calls.Snapshot(request, token), cancellationToken);

    public void Dispose() => _local.Dispose();

    private ICalls CallsOf(CallRoute route) => route.Relayed ?? _local;

    private TimeSpan RemainderOf(TimeSpan? atMost, long start)
    {
        var timeout = atMost < CallTimeout ? atMost.Value : CallTimeout;
        var remainder = timeout - Stopwatch.GetElapsedTime(start);
        return remainder > TimeSpan.Zero ? remainder : TimeSpan.Zero;
    }

    private async IAsyncEnumerable<T> Stream<T>(
        Func<ICalls, CancellationToken, IAsyncEnumerable<T>> open, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var route = routes.Current;
        using var ends = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, route.Replaced);
        var responses = open(CallsOf(route), ends.Token).GetAsyncEnumerator(ends.Token);
        await using var _ = responses.ConfigureAwait(false);
        while (true)
        {
            try
            {
                if (!await responses.MoveNextAsync().ConfigureAwait(false))
                {
                    yield break;
                }
            }
            catch (OperationCanceledException) when (ends.IsCancellationRequested)
            {
                cancellationToken.ThrowIfCancellationRequested();
                throw new GranaryException("The calls of this process now go to another replica.", StatusCode.Unavailable, false);
            }

            yield return responses.Current;
        }
    }
}
