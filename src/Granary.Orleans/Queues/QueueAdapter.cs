using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Orleans.Queues;

/// <summary>Connects Orleans' persistent streams to the writers and readers of a provider's queues.</summary>
/// <remarks>An Orleans client has no silo, and reads no queue.</remarks>
internal sealed class QueueAdapter(QueueServices services, IServiceProvider host)
    : IQueueAdapterFactory, IQueueAdapter, IQueueAdapterCache, IStreamFailureHandler
{
    private readonly HashRingBasedStreamQueueMapper _mapper =
        new(new HashRingStreamQueueMapperOptions { TotalQueueCount = services.Options.QueueCount }, services.Name);

    private readonly QueueWriter[] _writers =
        [.. Enumerable.Range(0, services.Options.QueueCount).Select(queue => new QueueWriter(services, queue))];

    private readonly ConcurrentDictionary<QueueId, QueueReceiver> _receivers = new();
    private readonly Lazy<RequiredSubscribers> _required = new(() => new RequiredSubscribers(services, host));

    public string Name => services.Name;

    public bool IsRewindable => false;

    public StreamProviderDirection Direction => StreamProviderDirection.ReadWrite;

    public bool ShouldFaultSubsriptionOnError => false;

    public Task<IQueueAdapter> CreateAdapter() => CreateAdapter(CancellationToken.None);

    public async Task<IQueueAdapter> CreateAdapter(CancellationToken cancellationToken)
    {
        // A silo waits for the store as long as Orleans waits for the membership table. An Orleans client does not wait.
        var retryTime = host.GetService<ILocalSiloDetails>() is null
            ? TimeSpan.Zero
            : host.GetRequiredService<IOptions<ClusterMembershipOptions>>().Value.MaxJoinAttemptTime;
        await QueueCountCheck.Run(services, retryTime, cancellationToken);
        return this;
    }

    public IQueueAdapterCache GetQueueAdapterCache() => this;

    public IStreamQueueMapper GetStreamQueueMapper() => _mapper;

    public Task<IStreamFailureHandler> GetDeliveryFailureHandler(QueueId queueId) => Task.FromResult<IStreamFailureHandler>(this);

    public Task QueueMessageBatchAsync<T>(
        StreamId streamId, IEnumerable<T> events, StreamSequenceToken? token, Dictionary<string, object>? requestContext)
    {
        if (token is not null)
        {
            throw new ArgumentException("The store assigns the token of an item. Pass none.", nameof(token));
        }

        object[] items = [.. events.Select(static item => (object?)item ?? throw new ArgumentException("An item must not be null."))];
        var context = requestContext is { Count: > 0 } ? services.Serializer.SerializeToArray(requestContext) : null;
        var message = new StoredMessage(items.Length, services.Serializer.SerializeToArray(items), context);
        return items.Length == 0 ? Task.CompletedTask : _writers[_mapper.GetQueueForStream(streamId).GetNumericId()].Add(streamId, message);
    }

    // Each time that an agent takes a queue, it asks for the cache first, and then for the receiver.
    public IQueueCache CreateQueueCache(QueueId queueId)
    {
        var queue = (int)queueId.GetNumericId();
        var silo = host.GetRequiredService<ILocalSiloDetails>().SiloAddress;
        var receiver = new QueueReceiver(services, queue, silo, _required.Value, stream => _mapper.GetQueueForStream(stream) == queueId);
        _receivers[queueId] = receiver;
        return receiver.Cache;
    }

    public IQueueAdapterReceiver CreateReceiver(QueueId queueId) => _receivers[queueId];

    public Task OnDeliveryFailure(
        GuidId subscriptionId, string streamProviderName, StreamId streamIdentity, StreamSequenceToken? sequenceToken)
    {
        _receivers[_mapper.GetQueueForStream(streamIdentity)].Cache.BacklogOf(streamIdentity).FailedSubscription = subscriptionId.Guid;
        return Task.CompletedTask;
    }

    // The agent gives the subscription a cursor nevertheless, and its deliveries then fail in the usual way.
    public Task OnSubscriptionFailure(
        GuidId subscriptionId, string streamProviderName, StreamId streamIdentity, StreamSequenceToken? sequenceToken) =>
        Task.CompletedTask;
}
