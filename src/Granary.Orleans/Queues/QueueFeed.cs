using System.Threading.Channels;
using Granary.Client;
using Granary.Orleans.Queues.Handlers;
using Granary.Orleans.Queues.Subscribers;
using Microsoft.Extensions.Logging;
using Orleans.Providers.Streams.Common;

namespace Granary.Orleans.Queues;

/// <summary>Reads the entries of one queue in the order of their revisions: first the stored ones, and then each new one.</summary>
/// <remarks>It follows the checkpoints too, because the queue's previous silo writes its last ones after this one has begun.</remarks>
internal sealed partial class QueueFeed(QueueServices services, int queue, SubscriberRecords subscribers)
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);

    // The producers' limit on the backlog bounds it.
    private readonly Channel<FeedUpdate> _updates = Channel.CreateUnbounded<FeedUpdate>(new() { SingleWriter = true });
    private readonly KeyRange _keys = services.Keys.AllOf(queue);
    private readonly Bytes _entryPrefix = services.Keys.EntriesOf(queue).Key;

    // All entries up to this one have been read.
    private long _revision;

    /// <summary>The first update has all stored entries, so a token that is in none of them is not in the backlog.</summary>
    public ChannelReader<FeedUpdate> Updates => _updates.Reader;

    public async Task Run(CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                await List(cancellationToken);
                var options = new WatchOptions { StartRevision = _revision + 1, ExcludeDeletions = true };
                await foreach (var update in services.Client.WatchAsync(_keys, options, cancellationToken))
                {
                    await subscribers.ReadThrough(update.Revision).WaitAsync(cancellationToken);
                    Add(update.Events.Select(static change => change.KeyValue), update.Revision);
                }
            }
            catch (CompactedException)
            {
                // An entry exists until it is delivered, so the next list has it.
            }
            catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
            {
                _revision = exception is StoreResetException ? 0 : _revision;
                LogFailed(services.Logger, queue, services.Name, exception.Message);
                await Task.Delay(RetryInterval, cancellationToken);
            }
        }
    }

    [LoggerMessage(1, LogLevel.Warning, "Cannot read queue {Queue} of '{Provider}'; retrying: {Reason}")]
    private static partial void LogFailed(ILogger logger, int queue, string provider, string reason);

    [LoggerMessage(4, LogLevel.Error, "Skipping {Key}, which is not an entry of its queue, and counts toward the backlog. Delete it.")]
    private static partial void LogMalformed(ILogger logger, Exception exception, Bytes key);

    // One request, because frequent compactions could overtake each attempt to read pages.
    private async Task List(CancellationToken cancellationToken)
    {
        var listed = await services.Client.RangeAsync(_keys, cancellationToken: cancellationToken);
        await subscribers.Refresh().WaitAsync(cancellationToken);
        var isRestored = listed.Revision < _revision;
        var unread = listed.KeyValues.Where(entry => isRestored || entry.ModRevision > _revision);
        Add(unread.OrderBy(static entry => entry.CreateRevision), listed.Revision);
    }

    private void Add(IEnumerable<KeyValue> keyValues, long revision)
    {
        var update = new FeedUpdate([], [], revision);
        foreach (var stored in keyValues)
        {
            if (stored.Key.Span.StartsWith(_entryPrefix.Span))
            {
                update.Messages.AddRange(MessagesOf(stored));
            }
            else if (TryDecode<StoredCheckpoint>(stored) is { Positions: not null } checkpoint)
            {
                update.Checkpoints.Add((checkpoint, Acknowledgement.Parse(stored.Key)));
            }
        }

        if (update.Messages.Count + update.Checkpoints.Count > 0)
        {
            _updates.Writer.TryWrite(update);
        }

        _revision = revision;
    }

    private IEnumerable<QueuedMessage> MessagesOf(KeyValue entry)
    {
        if (TryDecode<StoredEntry>(entry) is not { Messages: { } messages } stored)
        {
            yield break;
        }

        Guid? addressee = stored.Subscription == Guid.Empty ? null : stored.Subscription;
        var index = 0;
        for (var i = 0; i < messages.Length; i++)
        {
            var token = new EventSequenceTokenV2(entry.CreateRevision, index);
            yield return new QueuedMessage(stored.Stream, token, messages[i], entry.Key, EndsEntry: i == messages.Length - 1, addressee);
            index += messages[i].Count;
        }
    }

    // The serializer is disposed of with a host that has given up waiting for its silo to stop. That says nothing about the value.
    private T? TryDecode<T>(KeyValue stored)
        where T : class
    {
        try
        {
            return services.Serializer.Deserialize<T>(stored.Value.Span);
        }
        catch (Exception exception) when (exception is not (OutOfMemoryException or ObjectDisposedException))
        {
            LogMalformed(services.Logger, exception, stored.Key);
            return null;
        }
    }
}

/// <summary>The messages up to a revision that the earlier updates did not have.</summary>
/// <remarks>The value of an acknowledgement is a checkpoint too.</remarks>
internal sealed record FeedUpdate(
    List<QueuedMessage> Messages, List<(StoredCheckpoint Value, Acknowledgement? Acknowledgement)> Checkpoints, long Revision);
