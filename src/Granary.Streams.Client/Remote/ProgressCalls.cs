using System.Runtime.CompilerServices;
using Google.Protobuf;
using Granary.Client;
using Granary.Client.Connections;
using Granary.Protos;
using Microsoft.Extensions.Logging;

namespace Granary.Streams.Remote;

/// <summary>Makes each watch request its progress, which a server otherwise reports only every ten minutes.</summary>
/// <remarks>The checkpoint of an idle subscription would lag by that time, and a compaction could pass it.</remarks>
internal sealed class ProgressCalls(GrpcCalls calls, TimeSpan interval) : ICalls
{
    private bool? _isReliable;

    public bool HasTokenSource => calls.HasTokenSource;

    public TimeSpan CallTimeout => calls.CallTimeout;

    public ILogger Logger => calls.Logger;

    /// <summary>Returns a client whose watches request their progress, if its transport can. It needs no disposal.</summary>
    public static IGranaryClient AddTo(IGranaryClient client, TimeSpan interval) =>
        client.Txn().Calls is GrpcCalls calls ? new GranaryClient(new ProgressCalls(calls, interval), TimeProvider.System) : client;

    public Task<TResponse> Invoke<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, CancellationToken cancellationToken, TimeSpan? atMost = null)
        where TRequest : IMessage
        where TResponse : class, IMessage<TResponse> => calls.Invoke(method, request, cancellationToken, atMost);

    public async IAsyncEnumerable<WatchPart> Watch(WatchCreateRequest request, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        _isReliable ??= await ProgressRequests.AreReliable(calls, cancellationToken);
        var parts = _isReliable.Value
            ? calls.WatchAndSend(request, RequestProgress, cancellationToken)
            : calls.Watch(request, cancellationToken);
        await foreach (var part in parts)
        {
            yield return part;
        }

        Task RequestProgress(Grpc.Core.IClientStreamWriter<WatchRequest> requests, CancellationToken ended) =>
            ProgressRequests.Send(requests, interval, TimeProvider.System, ended);
    }

    public IAsyncEnumerable<SnapshotResponse> Snapshot(SnapshotRequest request, CancellationToken cancellationToken) =>
        calls.Snapshot(request, cancellationToken);

    public void Dispose()
    {
        // The application's client owns the transport.
    }
}
