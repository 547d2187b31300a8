using System.Diagnostics.CodeAnalysis;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Orleans.Queues.Agent;

/// <summary>Serves one queue to Orleans' pulling agent, for as long as this silo owns the queue. It runs in the agent's turns.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The agent ends a receiver with Shutdown.")]
internal sealed class QueueReceiver : IQueueAdapterReceiver, IObservedQueue
{
    // The agent gives the cache a turn between two reads.
    private static readonly TimeSpan ReadTimeout = TimeSpan.FromMilliseconds(250);

    // The agent stops only after its calls have ended, and its silo takes no further queues until then.
    private static readonly TimeSpan CallTimeAfterStop = TimeSpan.FromSeconds(1);

    private readonly CancellationTokenSource _reading = new();
    private readonly CancellationTokenSource _calling = new();
    private readonly QueueServices _services;
    private readonly QueueFeed _feed;
    private readonly ProducerSweep? _sweep;
    private readonly AgentEvents _events;
    private CancellationTokenRegistration? _onStop;
    private Task _background = Task.CompletedTask;
    private Task _arrival = Task.CompletedTask;

    public QueueReceiver(QueueServices services, int queue, AbsentSubscribers absent, IGrainContext agent, IServiceProvider host)
    {
        var streams = new AgentStreams(agent, services, OnDropped);
        var failures = new FailurePolicy(services, queue, absent.Records, host);
        _services = services;
        _feed = new QueueFeed(services, queue, absent.Records);
        Cache = new QueueCache(services, new QueueCleanup(services, queue), streams, absent);
        Handlers = new HandlerSender(services, queue, host, _calling.Token);
        Sender = new MessageSender(services, failures, Handlers, _calling.Token);
        var registry = ProducerRegistry.Of(host, services.Name);
        Registrations = new ProducerRegistrations(services, agent.GrainId, registry);
        _sweep = queue == 0 && registry is not null ? new ProducerSweep(services, registry, host) : null;
        _events = new AgentEvents(agent, host, streams);
        services.Metrics.Observe(this, services.Name, queue);
    }

    public QueueCache Cache { get; }

    public MessageSender Sender { get; }

    public HandlerSender Handlers { get; }

    public ProducerRegistrations Registrations { get; }

    public long BacklogBytes => Cache.BacklogBytes;

    // The entries stay in the feed while the agent does not read.
    public DateTimeOffset? OldestItemTime => Cache.OldestItemTime
        ?? (_feed.Updates.TryPeek(out var unread) && unread.Messages is [var first, ..] ? QueueKeys.TimeOf(first.EntryKey) : null);

    public Task Initialize(TimeSpan timeout)
    {
        _background = Task.Run(() => Task.WhenAll(_feed.Run(_reading.Token), _sweep?.Run(_reading.Token) ?? Task.CompletedTask));
        return Task.CompletedTask;
    }

    public Task<IList<IBatchContainer>> GetQueueMessagesAsync(int maxCount) => GetQueueMessagesAsync(maxCount, CancellationToken.None);

    // The agent passes the same token to each read, and cancels it when it begins to stop.
    public async Task<IList<IBatchContainer>> GetQueueMessagesAsync(int maxCount, CancellationToken cancellationToken)
    {
        _onStop ??= cancellationToken.Register(() => _calling.CancelAfter(CallTimeAfterStop));
        if (!Cache.HasStreamsToWake)
        {
            _arrival = _arrival.IsCompleted ? _feed.Updates.WaitToReadAsync(_reading.Token).AsTask() : _arrival;
            await _arrival.WaitAsync(Cache.BacklogBytes > 0 ? ReadTimeout : 20 * ReadTimeout, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        }

        // Only what has arrived so far, so that the turn ends.
        for (var unread = _feed.Updates.Count; unread > 0 && _feed.Updates.TryRead(out var update); unread--)
        {
            Cache.Add(update);
        }

        Cache.CheckIfDue();
        return Cache.TakeStreamsToWake(maxCount);
    }

    // The agent would only log a failure here, so the cache reports its deliveries to the cleanup, which retries.
    public Task MessagesDeliveredAsync(IList<IBatchContainer> messages) => Task.CompletedTask;

    public async Task Shutdown(TimeSpan timeout)
    {
        _events.Dispose();
        _services.Metrics.Forget(this);
        Cache.Close();
        await _reading.CancelAsync();
        await Task.WhenAll(_background.WaitAsync(timeout), Cache.Cleanup.Finish(timeout), Registrations.Finish(timeout))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private void OnDropped(StreamId stream)
    {
        if (!Cache.HasCursorsOf(stream))
        {
            Registrations.Unregister(stream);
        }
    }
}
