using System.Diagnostics;
using System.Runtime.CompilerServices;
using System.Threading.Channels;
using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Api.Services;
using Granary.Client;
using Granary.Client.Connections;
using Granary.Mvcc.Auth;
using Granary.Protos;
using Grpc.Core;
using Orleans.Runtime;

namespace Granary.Server.InCluster;

/// <summary>The calls of the API by the services of this process, which call the grains.</summary>
internal sealed class InClusterCalls : ICalls
{
    private const string WatchMethod = "/etcdserverpb.Watch/Watch";
    private const string SnapshotMethod = "/etcdserverpb.Maintenance/Snapshot";

    // The number of unread responses at which the service waits.
    private const int Waiting = 16;

    private static readonly TimeSpan FirstRest = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan LongestRest = TimeSpan.FromMilliseconds(500);

    private readonly InClusterMethods _methods;
    private readonly Caller _caller;
    private readonly TimeSpan _timeout;
    private readonly TimeProvider _time;

    public InClusterCalls(InClusterMethods methods, InClusterClientOptions options, TimeProvider time)
    {
        options.Validate();
        _methods = methods;
        _caller = options.UserName is { } user ? Caller.Of(user) : Caller.Server;
        (_timeout, _time) = (options.CallTimeout, time);
    }

    public async Task<TResponse> Ask<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, CancellationToken cancellationToken, TimeSpan? atMax = null)
        where TRequest : IMessage
        where TResponse : class, IMessage<TResponse>
    {
        using var activity = Telemetry.Source.StartActivity(method.Name, ActivityKind.Client);
        var start = _time.GetTimestamp();
        var timeout = atMax < _timeout ? atMax.Value : _timeout;
        using var ends = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        ends.CancelAfter(timeout);
        var deadline = _time.GetUtcNow().UtcDateTime + timeout;
        if (method.Kind == CallKind.Write)
        {
            // Copy the request: the store retains what it is given, and the caller still owns its arrays.
            request = Copy(request);
        }

        // The caller's request context must not flow to the server or to other grains.
        RequestContext.Clear();
        var rest = FirstRest;
        var mayBeDone = false;
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                using var call = new InClusterCall(method.Grpc.FullName, _caller, deadline, ends.Token);
                var response = await _methods.Call(method, request, call).ConfigureAwait(false);
                Called(method.Name, method.Grpc.FullName, start, attempt, StatusCode.OK);
                return response;
            }
            catch (RpcException exception)
            {
                cancellationToken.ThrowIfCancellationRequested();
                mayBeDone |= Failures.LeavesOpen(exception);
                if (exception.StatusCode == StatusCode.Unavailable && method.Kind != CallKind.Write && !_methods.AreEnding && _time.GetElapsedTime(start) + rest < timeout)
                {
                    await Task.Delay(rest, _time, cancellationToken).ConfigureAwait(false);
                    rest = rest * 2 < LongestRest ? rest * 2 : LongestRest;
                    continue;
                }

                // A service may see the cancellation slightly before the deadline.
                var told = ends.IsCancellationRequested && exception.StatusCode == StatusCode.Cancelled
                    ? new RpcException(new Status(StatusCode.DeadlineExceeded, CallErrors.DeadlineExceeded))
                    : exception;
                activity?.SetStatus(ActivityStatusCode.Error, told.Status.Detail);
                Called(method.Name, method.Grpc.FullName, start, attempt, told.StatusCode);
                throw Failures.Exception(told, mayHaveHappened: method.Kind != CallKind.Read && mayBeDone);
            }
        }
    }

    // The hub keeps the keys, whose arrays are the caller's.
    public IAsyncEnumerable<WatchPart> Watch(WatchCreateRequest request, CancellationToken cancellationToken) => Stream<WatchResponse, WatchPart>(
        WatchMethod, (responses, call) => _methods.Watch(Copy(request), responses, call), WatchPart.Of, cancellationToken);

    // Copy each response, because the service reuses a blob's buffer.
    public IAsyncEnumerable<SnapshotResponse> Snapshot(SnapshotRequest request, CancellationToken cancellationToken) => Stream<SnapshotResponse, SnapshotResponse>(
        SnapshotMethod, (responses, call) => _methods.Snapshot(request, responses, call), Copy, cancellationToken);

    public void Dispose()
    {
        // It has nothing of its own: calls end with the server, and are refused when that is gone.
    }

    private async IAsyncEnumerable<TResponse> Stream<T, TResponse>(
        string method,
        Func<IServerStreamWriter<T>, InClusterCall, Task> serve,
        Func<T, TResponse> answer,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        using var ends = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var responses = Channel.CreateBounded<TResponse>(new BoundedChannelOptions(Waiting) { SingleReader = true, SingleWriter = true });

        // Not in the turns of the grain that asks.
        RequestContext.Clear();
        var call = new InClusterCall(method, _caller, DateTime.MaxValue, ends.Token);
        var serving = Task.Run(() => Serve(() => serve(new ChannelResponses<T, TResponse>(responses.Writer, answer), call), call, responses.Writer), CancellationToken.None);
        try
        {
            while (true)
            {
                try
                {
                    if (!await responses.Reader.WaitToReadAsync(cancellationToken).ConfigureAwait(false))
                    {
                        yield break;
                    }
                }
                catch (RpcException exception)
                {
                    cancellationToken.ThrowIfCancellationRequested();
                    throw Failures.Exception(exception, mayHaveHappened: false);
                }

                while (responses.Reader.TryRead(out var next))
                {
                    yield return next;
                }
            }
        }
        finally
        {
            await ends.CancelAsync().ConfigureAwait(false);
            await serving.ConfigureAwait(false);
        }
    }

    // The call ends when the service returns, even if its remaining responses are never read.
    private static async Task Serve<T>(Func<Task> serve, InClusterCall call, ChannelWriter<T> responses)
    {
        try
        {
            using (call)
            {
                await serve();
            }

            responses.Complete();
        }
        catch (Exception exception)
        {
            responses.Complete(exception);
        }
    }

    private void Called(string name, string path, long start, int attempts, StatusCode status)
    {
        var duration = _time.GetElapsedTime(start);
        _methods.Count(path, duration);
        Telemetry.Called(name, duration, attempts, status);
    }

    private static T Copy<T>(T message)
        where T : IMessage => (T)message.Descriptor.Parser.ParseFrom(message.ToByteArray());
}
