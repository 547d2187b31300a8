using System.Threading.Channels;
using Grpc.Core;

namespace Granary.Server.InCluster;

/// <summary>Writes the responses of a stream to a channel. The service waits while the channel is full.</summary>
internal sealed class ChannelResponses<T, TResponse>(ChannelWriter<TResponse> channel, Func<T, TResponse> response) : IServerStreamWriter<T>
{
    public WriteOptions? WriteOptions { get; set; }

    public Task WriteAsync(T message) => WriteAsync(message, CancellationToken.None);

    public Task WriteAsync(T message, CancellationToken cancellationToken) => channel.WriteAsync(response(message), cancellationToken).AsTask();
}
