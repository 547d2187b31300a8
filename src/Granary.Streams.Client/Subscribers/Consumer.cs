using Granary.Streams.Reading;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Granary.Streams.Subscribers;

/// <summary>A subscription's handler and the position up to which it has succeeded. Items before that position are duplicates.</summary>
/// <param name="grain">The subscriber, or the default value for a client.</param>
/// <param name="gaps">Null for a client, which has only its error handler.</param>
internal sealed partial class Consumer(GrainId grain, StreamId stream, CommitHandler handler, ILogger logger, GapRepair? gaps = null)
{
    public StreamId Stream => stream;

    public CommitHandler Handler { get; set; } = handler;

    /// <summary>The keys whose events the handler does not get.</summary>
    public OwnState? Omitted { get; init; }

    public ItemPosition Position { get; set; }

    /// <summary>Set when the application unsubscribes or resumes with a token, which it may do in the middle of a batch.</summary>
    public bool IsDetached { get; set; }

    /// <summary>The commit that stands for the current gap, from the handler's call until that has succeeded.</summary>
    public Commit? Repair { get; private set; }

    /// <summary>Passes the new items of a batch to the handler. Returns false if the consumer is detached.</summary>
    public async ValueTask<bool> Consume(StreamBatch batch, CancellationToken cancellationToken)
    {
        var items = Omitted is null ? batch.Items : Array.ConvertAll(batch.Items, Omitted.Omit);
        for (var i = 0; i < items.Length && !IsDetached; i++)
        {
            var item = items[i];
            if (!Position.IsBefore(item.Next))
            {
                continue;
            }

            if (item.Commit is { Events.Count: 0 })
            {
                Position = item.Next;
                continue;
            }

            cancellationToken.ThrowIfCancellationRequested();
            var attempt = i == 0 ? batch.Failures + 1 : 1;
            Repair = null;
            if (item.Commit is null && gaps is null && !Handler.HasErrorHandler)
            {
                throw new InvalidOperationException(
                    "A compaction or a restore has removed events, and the subscription has no error handler, so it cannot continue. "
                    + "Pass one that reads the keys again to SubscribeAsync.");
            }

            var next = await Handler.Handle(new ArraySegment<StreamItem>(items)[i..], new DeliverySpans(grain, stream), attempt);

            // The error handler may have resumed with a token, or unsubscribed.
            if (item.Commit is null && !IsDetached && gaps is not null && await gaps.Close(stream, item, Handler) is { } repair)
            {
                Repair = repair.Commit;
                await Handler.Handle(new[] { repair }, new DeliverySpans(grain, stream), attempt);
                Repair = null;
            }

            Position = next;
            if (item.IsReset)
            {
                LogReset(logger, stream, item.Next.Revision);
            }
            else if (item.Commit is null)
            {
                LogCompacted(logger, stream, item.Revision, item.Next.Revision);
            }
        }

        return !IsDetached;
    }

    /// <summary>Returns the number of items at the start of a batch for which the handler has succeeded.</summary>
    public int CountCompleted(StreamBatch batch) => batch.Items.Count(item => !Position.IsBefore(item.Next));

    [LoggerMessage(
        1,
        LogLevel.Warning,
        "A subscriber of stream {Stream} needed revision {Revision}, but the store is compacted to {Compacted}. Retain more history.")]
    private static partial void LogCompacted(ILogger logger, StreamId stream, long revision, long compacted);

    [LoggerMessage(2, LogLevel.Warning, "The store was restored or replaced. A subscriber of stream {Stream} continues at {Revision}.")]
    private static partial void LogReset(ILogger logger, StreamId stream, long revision);
}
