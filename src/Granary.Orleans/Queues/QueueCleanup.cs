using System.Diagnostics.CodeAnalysis;
using Granary.Client;
using Granary.Orleans.Batching;
using Granary.Platform;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Granary.Orleans.Queues;

/// <summary>Stores a queue's dead letters and deletes its delivered entries, and retries both until the queue changes its silo.</summary>
/// <remarks>
/// A stream's changes are made in order. So a dead letter is stored before its entry is deleted, and a redelivery never skips an entry.
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "Finish cancels the source, which ends its timer.")]
internal sealed partial class QueueCleanup(QueueServices services, Func<bool> knowsAllSubscribers) : IDeliveryOutcomes
{
    // A busy stream's deletions share a txn. A crash delivers the entries of this time again.
    private static readonly TimeSpan CollectionTime = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private readonly CancellationTokenSource _abandoned = new();
    private readonly Dictionary<StreamId, (Queue<Change> Waiting, Task Writing)> _streams = [];
    private readonly MessageThrottle _warnings = new(TimeProvider.System, TimeSpan.FromMinutes(1));

    public void Delete(StreamId stream, Bytes key)
    {
        if (knowsAllSubscribers())
        {
            Enqueue(stream, new Change(key, Letter: null));
        }
    }

    public void AddDeadLetter(KeyValue entry, QueueMessage message, Guid subscription)
    {
        // The entry stays in its queue.
        if (!knowsAllSubscribers())
        {
            return;
        }

        var key = services.Keys.DeadLetter(entry, message.SequenceToken.EventIndex, subscription);
        var letter = new StoredEntry(message.StreamId, [message.Stored]) { Subscription = subscription, FailedAt = DateTimeOffset.UtcNow };
        LogDeadLetter(services.Logger, subscription, message.StreamId, services.Options.RetryTime, key);
        services.Metrics.CountDeadLetter(services.Name);
        Enqueue(message.StreamId, new Change(key, services.Serializer.SerializeToArray(letter)));
    }

    /// <summary>Waits for the remaining changes. The queue's next silo delivers the entries that are not deleted in time.</summary>
    public Task Finish(TimeSpan timeout)
    {
        _abandoned.CancelAfter(timeout);
        lock (_gate)
        {
            return Task.WhenAll(_streams.Values.Select(static stream => stream.Writing));
        }
    }

    [LoggerMessage(2, LogLevel.Error, "Subscription {Subscription} has failed at an item of {Stream} for {Time}. It is dead letter {Key}.")]
    private static partial void LogDeadLetter(ILogger logger, Guid subscription, StreamId stream, TimeSpan time, string key);

    [LoggerMessage(3, LogLevel.Warning, "Cannot record the deliveries of {Stream}; retrying: {Reason}")]
    private static partial void LogFailed(ILogger logger, StreamId stream, string reason);

    private void Enqueue(StreamId stream, Change change)
    {
        lock (_gate)
        {
            if (!_streams.TryGetValue(stream, out var changes))
            {
                _streams[stream] = changes = ([], Task.Run(() => WriteAll(stream)));
            }

            changes.Waiting.Enqueue(change);
        }
    }

    private async Task WriteAll(StreamId stream)
    {
        await Task.Delay(CollectionTime);
        for (var maxDeletions = StoreWrite.MaxOperations; NextWrite(stream, maxDeletions) is { } write;)
        {
            try
            {
                await services.Write(write, _abandoned.Token);
                Remove(stream, write.Then.Length);
                await Task.Delay(write.Then.Length < maxDeletions ? CollectionTime : TimeSpan.Zero);
            }
            catch (Exception exception) when (!_abandoned.IsCancellationRequested)
            {
                // The server may allow fewer operations in a txn.
                maxDeletions = exception is GranaryException { StatusCode: Grpc.Core.StatusCode.InvalidArgument } ? 1 : maxDeletions;
                if (_warnings.TryPass())
                {
                    LogFailed(services.Logger, stream, exception.Message);
                }

                await Task.Delay(RetryInterval, _abandoned.Token);
            }
        }
    }

    private StoreWrite? NextWrite(StreamId stream, int maxDeletions)
    {
        lock (_gate)
        {
            var waiting = _streams[stream].Waiting;
            if (!waiting.TryPeek(out var first))
            {
                _streams.Remove(stream);
                return null;
            }

            var deletions = waiting.Take(maxDeletions).TakeWhile(static change => change.Letter is null);
            return first.Letter is { } letter
                ? StoreWrite.Put(first.Key, letter)
                : new StoreWrite(first.Key, ValueBytes: 0, [.. deletions.Select(static change => Op.Delete(change.Key))]);
        }
    }

    private void Remove(StreamId stream, int count)
    {
        lock (_gate)
        {
            for (var i = 0; i < count; i++)
            {
                _streams[stream].Waiting.Dequeue();
            }
        }
    }

    private readonly record struct Change(Bytes Key, byte[]? Letter);
}
