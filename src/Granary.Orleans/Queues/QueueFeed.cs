using System.Runtime.CompilerServices;
using Granary.Client;
using Granary.Orleans.Queues.Handlers;
using Granary.Orleans.Storage;
using Microsoft.Extensions.Logging;
using Orleans.Providers.Streams.Common;

namespace Granary.Orleans.Queues;

/// <summary>Reads the entries of one queue in the order of their revisions: first the stored ones, and then each new one.</summary>
/// <remarks>It follows the checkpoints too, because the queue's previous silo writes its last ones after this one has begun.</remarks>
internal sealed partial class QueueFeed(QueueServices services, int queue, StoreEpoch epoch)
{
    private readonly KeyRange _keys = services.Keys.AllOf(queue);
    private readonly Bytes _entryPrefix = services.Keys.EntriesOf(queue).Key;

    /// <summary>The first update has all stored entries, so a token that is in none of them is not in the backlog.</summary>
    /// <exception cref="CompactedException">The watch cannot continue.</exception>
    public async IAsyncEnumerable<FeedUpdate> Read([EnumeratorCancellation] CancellationToken cancellationToken)
    {
        // One request, because frequent compactions could overtake each attempt to read pages. The limit on the backlog bounds it.
        var listed = await epoch.Read(services.Client, _keys, options: null, cancellationToken);
        var changes = epoch.Watch(services.Client, _keys, listed.Revision, excludesDeletions: true, cancellationToken);
        yield return UpdateOf(listed.KeyValues.OrderBy(static entry => entry.CreateRevision), listed.Revision);

        // The backlog must not stay in memory twice.
        listed = null;
        await foreach (var update in changes)
        {
            yield return UpdateOf(update.Events.Select(static change => change.KeyValue), update.Revision);
        }
    }

    [LoggerMessage(4, LogLevel.Error, "Skipping {Key}, which is not an entry of its queue, and counts toward the backlog. Delete it.")]
    private static partial void LogMalformed(ILogger logger, Exception exception, Bytes key);

    private FeedUpdate UpdateOf(IEnumerable<KeyValue> keyValues, long revision)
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

        return update;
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
