using Orleans.Streams;

namespace Granary.Orleans;

/// <summary>Explicit subscriptions of an <see cref="IQueueHandler{TItem}"/>.</summary>
public static class QueueHandlerExtensions
{
    /// <summary>Subscribes the calling grain to a queue stream, unless it is subscribed. It need not resume the subscription.</summary>
    /// <param name="stream">A stream of Granary's queues.</param>
    /// <param name="handler">The calling grain.</param>
    public static async Task<StreamSubscriptionHandle<T>> SubscribeHandlerAsync<T>(this IAsyncStream<T> stream, IQueueHandler<T> handler)
    {
        ArgumentNullException.ThrowIfNull(stream);
        ArgumentNullException.ThrowIfNull(handler);
        return await stream.GetAllSubscriptionHandles() is [var subscribed, ..] ? subscribed : await stream.SubscribeAsync(Refuse);

        // Granary's queues call the handler instead.
        Task Refuse(T item, StreamSequenceToken? token) => throw new InvalidOperationException(
            $"'{stream.ProviderName}' is not one of Granary's queue streams, which an IQueueHandler needs.");
    }
}
