using Google.Protobuf;
using Granary.Api.Calls;

namespace Granary.Api.Metrics;

/// <summary>Counts the messages of a stream in both directions.</summary>
internal static class MeteredStreams
{
    public static IRequestStream<IMessage> Metered(this RpcMethodMetrics method, IRequestStream<IMessage> requests) => new Requests(requests, method);

    public static IResponseStream<IMessage> Metered(this RpcMethodMetrics method, IResponseStream<IMessage> responses) => new Responses(responses, method);

    private sealed class Requests(IRequestStream<IMessage> inner, RpcMethodMetrics method) : IRequestStream<IMessage>
    {
        public IMessage Current => inner.Current;

        public async Task<bool> MoveNext(CancellationToken cancellationToken)
        {
            var hasNext = await inner.MoveNext(cancellationToken);
            if (hasNext)
            {
                method.CountReceived();
            }

            return hasNext;
        }
    }

    private sealed class Responses(IResponseStream<IMessage> inner, RpcMethodMetrics method) : IResponseStream<IMessage>
    {
        public Task Write(IMessage response, bool flush, CancellationToken cancellationToken)
        {
            method.CountSent();
            return inner.Write(response, flush, cancellationToken);
        }
    }
}
