using System.Threading.Channels;
using Google.Protobuf;
using Granary.Client.Connections;
using Granary.Protos;
using Orleans.Runtime;

namespace Granary.Hosting.InProcess;

/// <summary>A running call with a stream of responses. Disposing of it cancels the call.</summary>
internal sealed class InProcessStream<T> : IAsyncDisposable
{
    // The number of unread responses at which the service waits.
    private const int MaxUnreadResponses = 16;

    private readonly Channel<T> _responses = Channel.CreateBounded<T>(new BoundedChannelOptions(MaxUnreadResponses) { SingleReader = true, SingleWriter = true });
    private readonly CancellationTokenSource _ends;
    private readonly ChannelRequests? _requests;
    private readonly Task _serving;

    public InProcessStream(
        InProcessAdapter adapter, string method, IMessage request, CallOrigin origin, Func<IMessage, T> convert,
        CancellationToken cancellationToken, WatchProgress? progress = null)
    {
        _ends = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);

        // As over gRPC, a watch ends when its member loses the leader.
        var call = new InProcessCall(method, origin, requiresLeader: request is WatchRequest, _ends.Token, _ends.Token);

        if (progress is not null)
        {
            _requests = new ChannelRequests(request);
            _ = progress.Serve(_requests.Add, _ends.Token);
        }

        // The service must not run in the turns of the calling grain, or with its request context.
        _serving = Task.Run(() => Serve(adapter, request, new ChannelResponses<T>(_responses.Writer, convert), call), CancellationToken.None);
    }

    /// <summary>The responses. If the call fails, the channel completes with an <see cref="Grpc.Core.RpcException"/>.</summary>
    public ChannelReader<T> Responses => _responses.Reader;

    public async ValueTask DisposeAsync()
    {
        await _ends.CancelAsync().ConfigureAwait(false);
        await _serving.ConfigureAwait(false);
        _ends.Dispose();
    }

    // The call ends when the service returns, even if its remaining responses are never read.
    private async Task Serve(InProcessAdapter adapter, IMessage request, ChannelResponses<T> responses, InProcessCall call)
    {
        RequestContext.Clear();
        try
        {
            using (call)
            {
                await adapter.Stream(request, responses, call, _requests);
            }

            _responses.Writer.Complete();
        }
        catch (Exception exception)
        {
            _responses.Writer.Complete(exception);
        }
    }
}
