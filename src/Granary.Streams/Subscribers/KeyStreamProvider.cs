using Granary.Streams.Reading;
using Granary.Streams.Registry;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Streams.Subscribers;

/// <summary>Provides the streams of keys and prefixes, and on a silo the stream of its watched keys.</summary>
internal sealed class KeyStreamProvider(IServiceProvider services) : IStreamProvider
{
    public string Name => CommitStream.ProviderName;

    public bool IsRewindable => true;

    public static ArgumentException NotOfType<T>() => new($"The stream's items are not of type {typeof(T)}. Use {typeof(Commit)}.");

    public IAsyncStream<T> GetStream<T>(StreamId streamId)
    {
        if (!CommitStream.IsKeyStream(streamId) && FindWatchSubscriber(streamId) is null)
        {
            throw new ArgumentException(
                $"There is no stream {streamId}. Use CommitStream.OfKey or CommitStream.OfPrefix.", nameof(streamId));
        }

        return new KeyStream(this, streamId) as IAsyncStream<T> ?? throw NotOfType<T>();
    }

    /// <summary>Returns the calling grain, or the client if the caller is not a grain.</summary>
    /// <exception cref="InvalidOperationException">The caller is a grain, and its silo has no durable subscriptions.</exception>
    public ISubscriber CurrentSubscriber(StreamId stream)
    {
        var context = services.GetRequiredService<IGrainContextAccessor>().GrainContext;
        if (FindWatchSubscriber(stream) is { } ofDefaultStore)
        {
            return context.GetComponent<WatchSubscriber>() ?? ofDefaultStore;
        }

        if (context.GrainId.IsClient() || context.GrainId.IsSystemTarget())
        {
            return services.GetRequiredService<ClientSubscriber>();
        }

        return services.GetService<SubscriptionRegistry>() is not null
            ? (ISubscriber)context.GetGrainExtension<IDeliveryExtension>()
            : throw new InvalidOperationException(
                $"A grain's subscriptions are stored under {ReservedKeys.Subscriptions}, where etcd clients see them. "
                + "To allow that, call AddGranaryDurableSubscriptions() on the silo builder.");
    }

    private WatchSubscriber? FindWatchSubscriber(StreamId stream) =>
        CommitStream.IsOfWatches(stream) ? services.GetService<WatchSubscriber>() : null;
}
