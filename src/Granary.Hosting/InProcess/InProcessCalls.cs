using System.Runtime.CompilerServices;
using Google.Protobuf;
using Granary.Client;
using Granary.Client.Connections;
using Granary.Mvcc.Auth;
using Granary.Protos;
using Grpc.Core;
using Orleans.Runtime;

namespace Granary.Hosting.InProcess;

/// <summary>The client's transport inside a server. It calls the in-process adapter.</summary>
internal sealed class InProcessCalls(InProcessAdapter adapter, TimeSpan callTimeout, TimeProvider time) : DirectCalls(callTimeout, time)
{
    public const string Peer = "in-cluster";

    private readonly CallOrigin _origin = new(Caller.Server, Peer) { ApplicationCalls = adapter.ApplicationCalls };

    public override ILocalReads? Local => adapter.Local;

    protected override bool IsRetryable(CallKind kind, RpcException failure, int attempt) =>
        !adapter.ApplicationCalls.AreEnding && base.IsRetryable(kind, failure, attempt);

    public override IAsyncEnumerable<WatchPart> Watch(WatchCreateRequest request, CancellationToken cancellationToken) =>
        OpenWatch(request, progress: null, cancellationToken);

    public override IAsyncEnumerable<WatchPart> WatchWithProgress(
        WatchCreateRequest request, WatchProgress progress, CancellationToken token) => OpenWatch(request, progress, token);

    // Copy each response, because the service reuses a blob's buffer.
    public override IAsyncEnumerable<SnapshotResponse> Snapshot(SnapshotRequest request, CancellationToken cancellationToken) =>
        Stream(SnapshotMethod, request, static response => Copy((SnapshotResponse)response), progress: null, cancellationToken);

    protected override async Task<TResponse> Attempt<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, TimeSpan timeout, CancellationToken cancellationToken)
    {
        using var ends = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        ends.CancelAfter(timeout);

        // The caller's request context must not flow to the server or to other grains.
        RequestContext.Clear();
        using var call = new InProcessCall(method.Grpc.FullName, _origin, requiresLeader: false, ends.Token, cancellationToken);

        // Copy a write: the store retains what it is given, and the caller still owns its arrays. A batch owns its buffer.
        var isBorrowed = method.Kind == CallKind.Write && request is not TxnRequest { Writes.IsEmpty: false };
        return (TResponse)await adapter.Call(isBorrowed ? Copy(request) : request, call).ConfigureAwait(false);
    }

    private IAsyncEnumerable<WatchPart> OpenWatch(WatchCreateRequest request, WatchProgress? progress, CancellationToken token)
    {
        // The hub retains the keys, whose arrays belong to the caller.
        var first = new WatchRequest { CreateRequest = Copy(request) };
        return Stream(WatchMethod, first, static response => WatchPart.Of((WatchResponse)response), progress, token);
    }

    private async IAsyncEnumerable<T> Stream<T>(
        string method, IMessage request, Func<IMessage, T> convert, WatchProgress? progress,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var stream = new InProcessStream<T>(adapter, method, request, _origin, convert, cancellationToken, progress);
        await using var _ = stream.ConfigureAwait(false);
        while (true)
        {
            try
            {
                if (!await stream.Responses.WaitToReadAsync(cancellationToken).ConfigureAwait(false))
                {
                    yield break;
                }
            }
            catch (RpcException exception)
            {
                cancellationToken.ThrowIfCancellationRequested();
                throw Failures.Exception(exception, mayHaveHappened: false);
            }

            while (stream.Responses.TryRead(out var next))
            {
                yield return next;
            }
        }
    }

    private static T Copy<T>(T message)
        where T : IMessage => (T)message.Descriptor.Parser.ParseFrom(message.ToByteArray());
}
