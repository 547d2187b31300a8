using Microsoft.Extensions.DependencyInjection;
using Orleans.Runtime;

namespace Granary.Streams.Subscribers;

/// <summary>Provides the stream of the watched keys to the watch hubs, each of which brings its store's subscriber.</summary>
internal sealed class WatchStreamProvider(IServiceProvider services) : KeyStreamProvider(services)
{
    public override ISubscriber CurrentSubscriber(StreamId stream) =>
        Services.GetRequiredService<IGrainContextAccessor>().GrainContext.GetComponent<WatchSubscriber>()
        ?? throw new InvalidOperationException($"Only a watch hub subscribes to {stream}.");

    protected override bool HasStream(StreamId stream) => CommitStream.IsOfWatches(stream);
}
