using System.Diagnostics;
using System.Runtime.CompilerServices;
using System.Threading.Channels;
using Google.Protobuf;
using Granary.Client;
using Granary.Client.Connections;
using Granary.Mvcc.Auth;
using Granary.Protos;
using Grpc.Core;
using Orleans.Runtime;

namespace Granary.Server.InCluster;

/// <summary>The client's transport inside a server: it adds timeouts and retries to the calls of the in-process adapter.</summary>
internal sealed class InClusterCalls : ICalls
{
    private const string WatchMethod = "/etcdserverpb.Watch/Watch";
    private const string SnapshotMethod = "/etcdserverpb.Maintenance/Snapshot";

    // The number of unread responses at which the service waits.
    private const int MaxUnreadResponses = 16;

    private static readonly TimeSpan FirstRetryDelay = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan MaxRetryDelay = TimeSpan.FromMilliseconds(500);

    private readonly InClusterAdapter _adapter;
    private readonly Caller _caller;
    private readonly TimeSpan _timeout;
    private readonly TimeProvider _time;

    public InClusterCalls(InClusterAdapter adapter, InClusterClientOptions options, TimeProvider time)
    {
        options.Validate();
        _adapter = adapter;
        _caller = options.UserName is { } user ? Caller.Of(user) : Caller.Server;
        (_timeout, _time) = (options.CallTimeout, time);
    }

    public async Task<TResponse> Ask<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, CancellationToken cancellationToken, TimeSpan? atMost = null)
        where TRequest : IMessage
        where TResponse : class, IMessage<TResponse>
    {
        using var activity = Telemetry.Source.StartActivity(method.Name, ActivityKind.Client);
        var start = _time.GetTimestamp();
        var timeout = atMost < _timeout ? atMost.Value : _timeout;
        using var ends = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        ends.CancelAfter(timeout);
        if (method.Kind == CallKind.Write)
        {
            // Copy the request: the store retains what it is given, and the caller still owns its arrays.
            request = Copy(request);
        }

        // The caller's request context must not flow to the server or to other grains.
        RequestContext.Clear();
        var delay = FirstRetryDelay;
        var mayBeDone = false;
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                using var call = new InClusterCall(method.Grpc.FullName, _caller, requiresLeader: false, ends.Token, cancellationToken);
                var response = (TResponse)await _adapter.Call(request, call).ConfigureAwait(false);
                Telemetry.Called(method.Name, _time.GetElapsedTime(start), attempt, StatusCode.OK);
                return response;
            }
            catch (RpcException exception)
            {
                cancellationToken.ThrowIfCancellationRequested();
                mayBeDone |= Failures.LeavesOpen(exception);
                if (exception.StatusCode == StatusCode.Unavailable && method.Kind != CallKind.Write && !_adapter.IsStopping && _time.GetElapsedTime(start) + delay < timeout)
                {
                    await Task.Delay(delay, _time, cancellationToken).ConfigureAwait(false);
                    delay = delay * 2 < MaxRetryDelay ? delay * 2 : MaxRetryDelay;
                    continue;
                }

                activity?.SetStatus(ActivityStatusCode.Error, exception.Status.Detail);
                Telemetry.Called(method.Name, _time.GetElapsedTime(start), attempt, exception.StatusCode);
                throw Failures.Exception(exception, mayHaveHappened: method.Kind != CallKind.Read && mayBeDone);
            }
        }
    }

    // The hub retains the keys, whose arrays belong to the caller. As over gRPC, a watch ends when its member loses the leader.
    public IAsyncEnumerable<WatchPart> Watch(WatchCreateRequest request, CancellationToken cancellationToken) =>
        Stream(WatchMethod, new WatchRequest { CreateRequest = Copy(request) }, requiresLeader: true, static response => WatchPart.Of((WatchResponse)response), cancellationToken);

    // Copy each response, because the service reuses a blob's buffer.
    public IAsyncEnumerable<SnapshotResponse> Snapshot(SnapshotRequest request, CancellationToken cancellationToken) =>
        Stream(SnapshotMethod, request, requiresLeader: false, static response => Copy((SnapshotResponse)response), cancellationToken);

    public void Dispose()
    {
        // Calls end with the server, and are rejected after it has stopped.
    }

    private async IAsyncEnumerable<T> Stream<T>(
        string method, IMessage request, bool requiresLeader, Func<IMessage, T> convert, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        using var ends = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var responses = Channel.CreateBounded<T>(new BoundedChannelOptions(MaxUnreadResponses) { SingleReader = true, SingleWriter = true });

        // The service must not run in the turns of the calling grain, or with its request context.
        RequestContext.Clear();
        var call = new InClusterCall(method, _caller, requiresLeader, ends.Token, ends.Token);
        var serving = Task.Run(
            () => Serve(() => _adapter.Stream(request, new ChannelResponses<T>(responses.Writer, convert), call), call, responses.Writer), CancellationToken.None);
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

    private static T Copy<T>(T message)
        where T : IMessage => (T)message.Descriptor.Parser.ParseFrom(message.ToByteArray());
}
