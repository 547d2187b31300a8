using System.Diagnostics.CodeAnalysis;
using Granary.Client;
using Microsoft.Extensions.Logging;
using Orleans.Providers.Streams.Common;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Orleans.Queues;

/// <summary>Serves one queue to Orleans' pulling agent, for as long as this silo owns the queue. It runs in the agent's turns.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The agent ends a receiver with Shutdown.")]
internal sealed partial class QueueReceiver : IQueueAdapterReceiver
{
    // The agent gives the cache a turn between two reads.
    private static readonly TimeSpan ReadTimeout = TimeSpan.FromMilliseconds(250);

    private readonly CancellationTokenSource _reading = new();
    private readonly QueueServices _services;
    private readonly QueueFeed _feed;
    private readonly QueueCleanup _cleanup;
    private readonly SubscriptionEvents _subscriptions;
    private readonly Func<StreamId, bool> _hasStream;
    private readonly RequiredSubscribers _required;
    private readonly long? _period;
    private Task _feeding = Task.CompletedTask;
    private Task _arrival = Task.CompletedTask;

    public QueueReceiver(QueueServices services, int queue, SiloAddress silo, RequiredSubscribers required, Func<StreamId, bool> hasStream)
    {
        _services = services;
        _hasStream = hasStream;
        _required = required;
        _period = required.CurrentPeriod();
        _feed = new QueueFeed(services, queue);
        _cleanup = new QueueCleanup(services, KnowsAllSubscribers);
        Cache = new QueueCache(services.Options.RetryTime, _cleanup);
        _subscriptions = new SubscriptionEvents(services.Name, silo, stream => hasStream(stream) ? Cache.BacklogOf(stream) : null);
        services.Metrics.Observe(Cache, services.Name, queue);
    }

    public QueueCache Cache { get; }

    public Task Initialize(TimeSpan timeout)
    {
        _feeding = Task.Run(() => _feed.Run(_reading.Token));
        return Task.CompletedTask;
    }

    public Task<IList<IBatchContainer>> GetQueueMessagesAsync(int maxCount) => GetQueueMessagesAsync(maxCount, CancellationToken.None);

    public async Task<IList<IBatchContainer>> GetQueueMessagesAsync(int maxCount, CancellationToken cancellationToken)
    {
        if (!KnowsAllSubscribers())
        {
            _required.TryResume();
            await Task.Delay(ReadTimeout, CancellationToken.None);
            return [];
        }

        _arrival = _arrival.IsCompleted ? _feed.Entries.WaitToReadAsync(_reading.Token).AsTask() : _arrival;
        await _arrival.WaitAsync(Cache.BacklogBytes > 0 ? ReadTimeout : 20 * ReadTimeout, cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        var messages = Cache.TakeAbandoned();
        while (messages.Count < maxCount && _feed.Entries.TryRead(out var entry))
        {
            var decoded = Decode(entry);
            Cache.Add(entry, decoded);
            messages.AddRange(decoded);
        }

        return messages;
    }

    // The agent would only log a failure here, so the cache reports its deliveries to the cleanup, which retries.
    public Task MessagesDeliveredAsync(IList<IBatchContainer> messages) => Task.CompletedTask;

    public async Task Shutdown(TimeSpan timeout)
    {
        _subscriptions.Dispose();
        _services.Metrics.Forget(Cache);
        Cache.Clear();
        await _reading.CancelAsync();
        await Task.WhenAll(_feeding, _cleanup.Finish(timeout)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    [LoggerMessage(4, LogLevel.Error, "Skipping {Key}, which is not an entry of its queue, and counts toward the backlog. Delete it.")]
    private static partial void LogMalformed(ILogger logger, Exception exception, Bytes key);

    private bool KnowsAllSubscribers() => _period is not null && _required.CurrentPeriod() == _period;

    private List<QueueMessage> Decode(KeyValue entry)
    {
        try
        {
            var stored = _services.Serializer.Deserialize<StoredEntry>(entry.Value.Span)!;
            List<QueueMessage> messages = [];
            var index = 0;
            foreach (var message in stored.Messages)
            {
                var token = new EventSequenceTokenV2(entry.CreateRevision, index);
                messages.Add(new QueueMessage(stored.Stream, token, message, _services.Serializer));
                index += message.Count;
            }

            return _hasStream(stored.Stream) ? messages : throw new FormatException($"The stream {stored.Stream} has another queue.");
        }
        catch (Exception exception) when (exception is not OutOfMemoryException)
        {
            LogMalformed(_services.Logger, exception, entry.Key);
            return [];
        }
    }
}
