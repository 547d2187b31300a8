using Granary.Streams.Reading;
using Granary.Streams.Registry;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime;
using Orleans.Streams;
using Orleans.Streams.Core;

namespace Granary.Streams.Subscribers;

/// <summary>The subscriptions of one activation. It runs on the grain's scheduler, where a reentrant grain interleaves calls.</summary>
internal sealed class GrainSubscriber(
    IGrainContextAccessor contexts,
    KeyStreamProvider provider,
    SubscriptionRegistry registry,
    ImplicitBindings bindings,
    SubscriberChecks checks,
    HandlerFailures failures,
    GapRepair gaps,
    IOptions<ClusterOptions> cluster,
    ILogger<GrainSubscriber> logger) : ISubscriber, IDeliveryExtension
{
    // The epoch of a subscription while it is being written. Every batch is outdated by comparison.
    private const long Unwritten = long.MaxValue;

    private readonly IGrainContext _grain = contexts.GrainContext;
    private readonly Dictionary<Guid, Attachment> _attached = [];

    // The subscriptions with a batch in progress. A retry or a second silo must not enter the handler concurrently.
    private readonly HashSet<Guid> _busy = [];

    // The reset revision of each subscription's last batch. It outlasts an attachment, which the error handler may replace.
    private readonly Dictionary<Guid, long> _resets = [];

    public string Name => _grain.GrainId.ToString();

    public async Task<Guid> Subscribe(StreamId stream, CommitHandler handler, long? from)
    {
        checks.CheckWorker(_grain, hasToken: from is not null);
        if (ImplicitId(stream) is { } implicitId)
        {
            await Resume(stream, implicitId, handler, from);
            return implicitId;
        }

        var subscription = Describe(stream, Guid.NewGuid());
        await StartEpoch(subscription, handler, async () => await registry.Add(subscription, from));
        return subscription.Id;
    }

    public async Task<bool> Resume(StreamId stream, Guid id, CommitHandler handler, long? from)
    {
        // Without a token, a worker may resume a subscription that an earlier release has stored.
        if (from is not null)
        {
            checks.CheckWorker(_grain, hasToken: true);
        }

        var subscription = Describe(stream, id);
        if (from is null && _attached.TryGetValue(id, out var current))
        {
            current.Consumer.Handler = handler;
            return true;
        }

        if (id == ImplicitId(stream))
        {
            var consumer = NewConsumer(stream, handler);
            consumer.Position = new ItemPosition(from ?? 0);
            Replace(id, new Attachment(consumer) { OwnersSinceToken = from is null ? null : [] });
            return true;
        }

        return await StartEpoch(
            subscription, handler, () => from is { } start ? registry.Restart(subscription, start) : registry.FindEpoch(subscription));
    }

    public async Task Unsubscribe(StreamId stream, Guid id)
    {
        if (id == ImplicitId(stream))
        {
            throw new InvalidOperationException(
                $"The subscription of {Name} to {stream} is implicit. To end it, remove the attribute from the grain class.");
        }

        await registry.Remove(Describe(stream, id));
        Replace(id, null);
        _resets.Remove(id);
    }

    public async Task<IEnumerable<Guid>> List(StreamId stream)
    {
        var ids = (await registry.List(_grain.GrainId, stream)).Select(static subscription => subscription.Id);
        return ImplicitId(stream) is { } id ? ids.Prepend(id) : ids;
    }

    public async Task<DeliveryResult> Deliver(
        Guid id, StreamId stream, long epoch, Guid owner, StreamBatch batch, CancellationToken cancellationToken)
    {
        if (!_busy.Add(id))
        {
            return DeliveryResult.Retry;
        }

        try
        {
            var attachment = _attached.GetValueOrDefault(id) ?? await RequestHandler(stream, id);
            if (attachment is not null)
            {
                await CheckReset(attachment, id, batch);
            }

            if (attachment is null || epoch < attachment.Epoch)
            {
                return DeliveryResult.Retry;
            }

            var consumer = attachment.Consumer;
            if (epoch > attachment.Epoch)
            {
                attachment.Epoch = epoch;
                consumer.Position = default;
            }

            // The replicas and a watch number the events of a large commit differently.
            if (attachment.Owner != owner)
            {
                attachment.Owner = owner;
                consumer.Position = new ItemPosition(consumer.Position.Revision);
            }

            var isNewOwner = attachment.OwnersSinceToken?.Add(owner) ?? false;
            if (isNewOwner && attachment.ReplayEnd.IsBefore(batch.From))
            {
                attachment.ReplayEnd = batch.From;
            }

            var isReplaying = consumer.Position.IsBefore(attachment.ReplayEnd);
            if (isReplaying && consumer.Position.IsBefore(batch.From))
            {
                return new DeliveryResult(IsAcknowledged: false, consumer.Position.Revision);
            }

            return await Consume(consumer, batch, cancellationToken);
        }
        finally
        {
            _busy.Remove(id);
        }
    }

    /// <summary>Discards the position and the epoch if they are from before a reset of the store.</summary>
    private async ValueTask CheckReset(Attachment attachment, Guid id, StreamBatch batch)
    {
        // A new activation has nothing to discard but a token.
        var isKnown = _resets.TryGetValue(id, out var previous);
        if (isKnown ? previous != batch.ResetRevision : batch.Items[0].IsReset)
        {
            attachment.Consumer.Position = default;
            attachment.ReplayEnd = default;
            attachment.OwnersSinceToken = null;
            if (attachment.Epoch is not (0 or Unwritten))
            {
                attachment.Epoch = await registry.FindEpoch(Describe(attachment.Consumer.Stream, id)) ?? 0;
            }
        }

        _resets[id] = batch.ResetRevision;
    }

    private async ValueTask<DeliveryResult> Consume(Consumer consumer, StreamBatch batch, CancellationToken cancellationToken)
    {
        try
        {
            return await consumer.Consume(batch, cancellationToken) ? DeliveryResult.Acknowledged : DeliveryResult.Retry;
        }
        catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
        {
            return await failures.Respond(_grain, consumer, batch, exception);
        }
    }

    /// <summary>Asks the grain to resume a subscription. Returns null if that has ended, which its silo has yet to notice.</summary>
    private async Task<Attachment?> RequestHandler(StreamId stream, Guid id)
    {
        if (id != ImplicitId(stream) && await registry.FindEpoch(Describe(stream, id)) is null)
        {
            return null;
        }

        if (!_attached.ContainsKey(id) && _grain.GrainInstance is IStreamSubscriptionObserver observer)
        {
            await observer.OnSubscribed(new HandleFactory(new KeyStreamHandle(new KeyStream(provider, stream), id, Name)));
        }

        return _attached.GetValueOrDefault(id) ?? throw new InvalidOperationException(
            $"{Name} has not resumed its subscription {id} to {stream}. Implement IStreamSubscriptionObserver and call ResumeAsync in "
            + "OnSubscribed, or in OnActivateAsync call ResumeAsync or UnsubscribeAsync on each handle from GetAllSubscriptionHandles.");
    }

    /// <summary>Attaches a handler to the epoch that a request to the registry returns. After a failure, the old handler stays.</summary>
    private async Task<bool> StartEpoch(Subscription subscription, CommitHandler handler, Func<Task<long?>> request)
    {
        // Attached first, because a reentrant grain can receive the epoch's first batch before the registry's response.
        var attachment = new Attachment(NewConsumer(subscription.Stream, handler)) { Epoch = Unwritten };
        var previous = Replace(subscription.Id, attachment);
        try
        {
            attachment.Epoch = await request() ?? Unwritten;
            return attachment.Epoch != Unwritten;
        }
        finally
        {
            if (attachment.Epoch == Unwritten && !attachment.Consumer.IsDetached)
            {
                Replace(subscription.Id, previous is { Epoch: not Unwritten } ? previous : null);
            }
        }
    }

    private Attachment? Replace(Guid id, Attachment? attachment)
    {
        if (_attached.Remove(id, out var previous))
        {
            previous.Consumer.IsDetached = true;
        }

        if (attachment is not null)
        {
            attachment.Consumer.IsDetached = false;
            _attached.Add(id, attachment);
        }

        return previous;
    }

    // A grain that subscribes to exactly the key of its state means to get it.
    private Consumer NewConsumer(StreamId stream, CommitHandler handler) => new(_grain.GrainId, stream, handler, logger, gaps)
    {
        Omitted = CommitStream.IsOfPrefix(stream) ? OwnState.Under(stream.Key.Span, cluster.Value.ServiceId, _grain.GrainId) : null,
    };

    private Subscription Describe(StreamId stream, Guid id) => new(id, _grain.GrainId, stream);

    private Guid? ImplicitId(StreamId stream) =>
        bindings.All.Any(binding => binding.Subscribes(_grain.GrainId, stream)) ? Subscription.Hash(_grain.GrainId, stream) : null;

    private sealed class Attachment(Consumer consumer)
    {
        public Consumer Consumer => consumer;

        public long Epoch { get; set; }

        /// <summary>The sender of the last batch.</summary>
        public Guid Owner { get; set; }

        /// <summary>
        /// The token of an implicit subscription is not stored, so the grain itself rejects gaps until it has reached this position: the
        /// latest start of any owner's first batch after the token.
        /// </summary>
        public ItemPosition ReplayEnd { get; set; }

        /// <summary>Null unless an implicit subscription was resumed with a token.</summary>
        public HashSet<Guid>? OwnersSinceToken { get; set; }
    }

    private sealed class HandleFactory(KeyStreamHandle handle) : IStreamSubscriptionHandleFactory
    {
        public StreamId StreamId => handle.StreamId;

        public string ProviderName => handle.ProviderName;

        public GuidId SubscriptionId => GuidId.GetGuidId(handle.HandleId);

        public StreamSubscriptionHandle<T> Create<T>() => handle as StreamSubscriptionHandle<T> ?? throw KeyStreamProvider.NotOfType<T>();
    }
}
