using System.Diagnostics;
using System.Runtime.CompilerServices;
using Google.Protobuf;
using Granary.Client;
using Granary.Client.Connections;
using Granary.Protos;
using Grpc.Core;

namespace Granary.Orleans.Server.Stores;

/// <summary>The client's transport to whichever server runs in this process. Calls wait for a start or a restart.</summary>
/// <remarks><see cref="RoutedCalls"/> has already limited the timeout of a call.</remarks>
internal sealed class SupervisedCalls(Lazy<SupervisedServer> server) : ICalls
{
    public TimeSpan CallTimeout => server.Value.CallTimeout;

    public async Task<TResponse> Invoke<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, CancellationToken cancellationToken, TimeSpan? atMost = null)
        where TRequest : IMessage
        where TResponse : class, IMessage<TResponse>
    {
        // The store's silo would take the calling grain for one of its own.
        await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        var timeout = atMost ?? CallTimeout;
        var start = Stopwatch.GetTimestamp();
        using var use = await Use(timeout, cancellationToken);
        return await use.Run.Calls.Invoke(method, request, cancellationToken, timeout - Stopwatch.GetElapsedTime(start));
    }

    public IAsyncEnumerable<WatchPart> Watch(WatchCreateRequest request, CancellationToken cancellationToken) =>
        Stream(calls => calls.Watch(request, cancellationToken), cancellationToken);

    public IAsyncEnumerable<SnapshotResponse> Snapshot(SnapshotRequest request, CancellationToken cancellationToken) =>
        Stream(calls => calls.Snapshot(request, cancellationToken), cancellationToken);

    public void Dispose()
    {
        // The host stops the server.
    }

    // The server ends a stream that has started, so a consumer that is not reading does not keep it open.
    private async IAsyncEnumerable<T> Stream<T>(
        Func<ICalls, IAsyncEnumerable<T>> open, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var use = await Use(CallTimeout, cancellationToken).ConfigureAwait(false);
        var hasStarted = false;
        try
        {
            await foreach (var response in open(use.Run.Calls).ConfigureAwait(false))
            {
                Release();
                yield return response;
            }
        }
        finally
        {
            Release();
        }

        void Release()
        {
            if (!hasStarted)
            {
                hasStarted = true;
                use.Dispose();
            }
        }
    }

    private async ValueTask<ServerRun.Use> Use(TimeSpan timeout, CancellationToken cancellationToken)
    {
        var supervised = server.Value;
        try
        {
            if (await supervised.TryUse(timeout, cancellationToken).ConfigureAwait(false) is { } use)
            {
                return use;
            }
        }
        catch (TimeoutException)
        {
            throw new GranaryException("The store of this process is starting.", StatusCode.Unavailable, mayHaveHappened: false);
        }

        throw await supervised.Ended is { } failure
            ? new GranaryException($"The store of this process has failed: {failure.Message}", StatusCode.Unavailable, false)
            : new ObjectDisposedException(nameof(IGranaryClient), "The application has stopped its store.");
    }
}
