using System.Threading.Channels;
using Google.Protobuf;
using Granary.Api.Calls;

namespace Granary.Hosting.InProcess;

/// <summary>Converts the responses of a stream and writes them to a channel. The service waits while the channel is full.</summary>
internal sealed class ChannelResponses<T>(ChannelWriter<T> channel, Func<IMessage, T> convert) : IResponseStream<IMessage>
{
    public Task Write(IMessage response, bool flush, CancellationToken cancellationToken) => channel.WriteAsync(convert(response), cancellationToken).AsTask();
}
