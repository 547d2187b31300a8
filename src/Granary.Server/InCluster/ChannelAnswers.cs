using System.Threading.Channels;
using Grpc.Core;

namespace Granary.Server.InCluster;

/// <summary>Writes the responses of a stream to a channel. The service waits while the channel is full.</summary>
internal sealed class ChannelAnswers<T, TAnswer>(ChannelWriter<TAnswer> channel, Func<T, TAnswer> answer) : IServerStreamWriter<T>
{
    public WriteOptions? WriteOptions { get; set; }

    public Task WriteAsync(T message) => WriteAsync(message, CancellationToken.None);

    public Task WriteAsync(T message, CancellationToken cancellationToken) => channel.WriteAsync(answer(message), cancellationToken).AsTask();
}
