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
        using var ended = new CancellationTokenSource();
        var token = ended.Token;
        try
        {
            await foreach (var part in calls.Watch(request, _isReliable.Value ? RequestProgress : null, cancellationToken))
            {
                yield return part;
            }
        }
        finally
        {
            await ended.CancelAsync();
        }

        // A request fails only with its watch, which reports the reason itself.
        void RequestProgress(Grpc.Core.IClientStreamWriter<WatchRequest> requests) =>
            ProgressRequests.Send(requests, interval, TimeProvider.System, token).Ignore();
    }

    public IAsyncEnumerable<SnapshotResponse> Snapshot(SnapshotRequest request, CancellationToken cancellationToken) =>
        calls.Snapshot(request, cancellationToken);

    public void Dispose()
    {
        // The application's client owns the transport.
    }
}
