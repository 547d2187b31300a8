using Granary.Streams.Reading;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Granary.Streams.Subscribers;

/// <summary>Reads a stream by long polling and passes it to a client's handler. It survives the loss of every silo.</summary>
internal sealed class ClientSubscription(
    StreamId stream, CommitHandler handler, StreamReaders readers, StreamRetries retries, ILogger logger) : IDisposable
{
    private readonly CancellationTokenSource _stopping = new();
    private Task _running = Task.CompletedTask;

    // The store that the position belongs to, and the highest revision that it has reported. A token can be in the future.
    private ulong? _clusterId;
    private long _highest;

    public StreamId Stream => stream;

    public Consumer Consumer { get; } = new(grain: default, stream, handler, logger);

    /// <summary>Starts at a revision, once the handler of the subscription that this one replaces has returned.</summary>
    public void Start(long from, IStreamReaderGrain reader, ClientSubscription? replaced)
    {
        var previous = replaced?._running ?? Task.CompletedTask;
        _running = Background.Run(() => Run(previous, new ItemPosition(from), reader, _stopping.Token));
    }

    public void Dispose()
    {
        Consumer.IsDetached = true;
        _stopping.Cancel();
    }

    private async Task Run(Task previous, ItemPosition from, IStreamReaderGrain reader, CancellationToken cancellationToken)
    {
        await previous;
        StreamBatch? batch = null;
        for (var attempts = 1; !cancellationToken.IsCancellationRequested; attempts++)
        {
            try
            {
                batch ??= CheckStore(from, await reader.Read(stream, from, cancellationToken));
                await Consumer.Consume(batch, cancellationToken);
                from = batch.Next;
                batch = null;
                attempts = 0;
            }
            catch (Exception) when (cancellationToken.IsCancellationRequested)
            {
                break;
            }
            catch (Exception exception)
            {
                if (batch is not null)
                {
                    batch = ToRetry(batch);
                }
                else
                {
                    Close(reader).Ignore();
                    reader = readers.Create();
                }

                await retries.Wait(exception, attempts, stream, "this client", cancellationToken);
            }
        }

        Close(reader).Ignore();
    }

    /// <summary>Replaces a batch with a gap if its store has another cluster ID, or has gone back to an earlier revision.</summary>
    private StreamBatch CheckStore(ItemPosition from, StreamBatch batch)
    {
        if (batch.Store is { } store)
        {
            var isReset = _clusterId is not null && (store.ClusterId != _clusterId || store.Revision < _highest);
            _clusterId = store.ClusterId;
            _highest = store.Revision;
            if (isReset)
            {
                Consumer.Position = default;
                return new StreamBatch(from, [StreamItem.OfReset(from.Revision, store.Revision + 1)]);
            }
        }

        if (from.IsBefore(batch.Next))
        {
            _highest = Math.Max(_highest, batch.Next.Revision - 1);
        }

        return batch;
    }

    private StreamBatch ToRetry(StreamBatch failed)
    {
        var completed = Consumer.CountCompleted(failed);
        var rest = completed == 0 ? failed : new StreamBatch(failed.Items[completed - 1].Next, failed.Items[completed..]);
        return rest with { Failures = rest.Failures + 1 };
    }

    // A failure is harmless, because Orleans collects an idle reader. The method is async so that it never throws synchronously.
    private static async Task Close(IStreamReaderGrain reader) => await reader.Close();
}
