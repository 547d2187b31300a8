using System.Diagnostics.CodeAnalysis;
using Granary.Client;
using Granary.Orleans.Batching;
using Granary.Orleans.Storage;
using Granary.Platform;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Granary.Orleans.Queues;

/// <summary>Deletes a queue's delivered entries and stores its checkpoints, and retries until the queue changes its silo.</summary>
/// <remarks>A stream's changes are made in order, so the entries that remain after a crash are always its last ones.</remarks>
[SuppressMessage("Design", "CA1001", Justification = "Finish disposes of the source.")]
internal sealed partial class QueueCleanup(QueueServices services, int queue, StoreEpoch epoch)
{
    // A busy stream's deletions share a txn. A crash delivers the entries of this time again.
    private static readonly TimeSpan CollectionTime = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private readonly CancellationTokenSource _abandoned = CancellationTokenSource.CreateLinkedTokenSource(epoch.Ended);
    private readonly Dictionary<StreamId, (Queue<Change> Waiting, Task Writing)> _streams = [];
    private readonly MessageThrottle _warnings = new(TimeProvider.System, TimeSpan.FromMinutes(1));

    public void Delete(StreamId stream, Bytes entry) => Enqueue(stream, new Change(entry, Value: null));

    /// <summary>Makes a dead letter of a message that reaches no subscription, or not the one to which it was redelivered.</summary>
    public void SetAside(QueuedMessage message, string reason)
    {
        var letter = new DeadLetterWrite(services, message, message.Addressee.GetValueOrDefault(), reason);
        Enqueue(message.Stream, new Change(letter.Key, letter.Serialize()));
        letter.Report();
    }

    public void Save(StoredCheckpoint checkpoint)
    {
        var key = services.Keys.Checkpoint(queue, checkpoint.Stream);
        Enqueue(checkpoint.Stream, new Change(key, services.Serializer.SerializeToArray(checkpoint), IsOptional: true));
    }

    public void DeleteCheckpoint(StreamId stream) => Enqueue(stream, new Change(services.Keys.Checkpoint(queue, stream), Value: null));

    /// <summary>Waits for the remaining changes. The queue's next silo delivers the entries that are not deleted in time.</summary>
    public async Task Finish(TimeSpan timeout)
    {
        Task writing;
        lock (_gate)
        {
            writing = Task.WhenAll(_streams.Values.Select(static stream => stream.Writing));
        }

        _abandoned.CancelAfter(timeout);
        await writing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _abandoned.Dispose();
    }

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
        var hasFailed = false;
        await Task.Delay(CollectionTime);
        for (var maxDeletions = StoreWrite.MaxOperations; NextWrite(stream, maxDeletions) is { } write;)
        {
            try
            {
                // After an outage, the store may be a restored one, in which these entries are not delivered.
                if (hasFailed)
                {
                    await epoch.Read(services.Client, services.Keys.QueueCount, options: null, _abandoned.Token);
                }

                _abandoned.Token.ThrowIfCancellationRequested();
                await services.Write(write, _abandoned.Token);
                hasFailed = false;
                Remove(stream, write.Then.Length);
                await Task.Delay(write.ValueBytes == 0 && write.Then.Length < maxDeletions ? CollectionTime : TimeSpan.Zero);
            }
            catch (Exception exception) when (!_abandoned.IsCancellationRequested)
            {
                hasFailed = true;

                // The server may allow fewer operations in a txn.
                maxDeletions = exception is GranaryException { StatusCode: Grpc.Core.StatusCode.InvalidArgument } ? 1 : maxDeletions;
                if (_warnings.TryPass())
                {
                    LogFailed(services.Logger, stream, exception.Message);
                }

                DropIfOptional(stream);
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

            var deletions = waiting.Take(maxDeletions).TakeWhile(static change => change.Value is null);
            return first.Value is { } value
                ? StoreWrite.Put(first.Key, value)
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

    // A full store refuses a checkpoint, which must not hold up the deletions after it.
    private void DropIfOptional(StreamId stream)
    {
        lock (_gate)
        {
            var waiting = _streams[stream].Waiting;
            while (waiting.TryPeek(out var first) && first.IsOptional)
            {
                waiting.Dequeue();
            }
        }
    }

    private readonly record struct Change(Bytes Key, byte[]? Value, bool IsOptional = false);
}
