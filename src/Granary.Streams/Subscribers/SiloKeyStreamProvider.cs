using Granary.Streams.Reading;
using Granary.Streams.Registry;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Runtime;

namespace Granary.Streams.Subscribers;

/// <summary>Adds what only a silo has: grains as subscribers, and the stream of its watched keys.</summary>
internal sealed class SiloKeyStreamProvider(IServiceProvider services) : KeyStreamProvider(services)
{
    /// <summary>Returns the calling grain, or the client if the caller is not a grain.</summary>
    /// <exception cref="InvalidOperationException">The caller is a grain, and its silo has no durable subscriptions.</exception>
    public override ISubscriber CurrentSubscriber(StreamId stream)
    {
        var context = Services.GetRequiredService<IGrainContextAccessor>().GrainContext;
        if (FindWatchSubscriber(stream) is { } ofDefaultStore)
        {
            return context.GetComponent<WatchSubscriber>() ?? ofDefaultStore;
        }

        if (context.GrainId.IsClient() || context.GrainId.IsSystemTarget())
        {
            return base.CurrentSubscriber(stream);
        }

        return Services.GetService<SubscriptionRegistry>() is not null
            ? (ISubscriber)context.GetGrainExtension<IDeliveryExtension>()
            : throw new InvalidOperationException(
                $"A grain's subscriptions are stored under {ReservedKeys.Default.Subscriptions}, where etcd clients see them. "
                + "To allow that, call AddGranaryDurableSubscriptions() on the silo builder.");
    }

    protected override bool HasStream(StreamId stream) => base.HasStream(stream) || FindWatchSubscriber(stream) is not null;

    private WatchSubscriber? FindWatchSubscriber(StreamId stream) =>
        CommitStream.IsOfWatches(stream) ? Services.GetService<WatchSubscriber>() : null;
}
