using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Grains.Watches;
using Granary.Protos;
using Microsoft.Extensions.Logging;

namespace Granary.Api.Services;

/// <summary>Writes the responses of one stream: whole, in fragments, or while their events are read from the store.</summary>
/// <param name="responses">The transport.</param>
/// <param name="isPaced">Whether it encodes a response at its client's pace. Otherwise it passes the object on.</param>
/// <param name="maxMessageBytes">The size from which a response is fragmented, if its client accepts that.</param>
/// <param name="onCanceled">Lets the hub remove a watcher that was canceled here.</param>
/// <param name="logger">The server's log.</param>
internal sealed partial class WatchResponseWriter(
    IResponseStream<IMessage> responses, bool isPaced, int maxMessageBytes, Func<ValueTask> onCanceled, ILogger logger)
{
    // For a caller in the cluster that accepts no fragments. Granary's own clients do.
    private const int MaxUnpacedBytes = 16 << 20;

    // Watchers that were canceled here. Their queued responses would follow a gap, so they are dropped through the hub's last one.
    private HashSet<long>? _abandoned;

    /// <summary>Writes a response, or cancels its watcher if no client could receive it.</summary>
    public Task Write(in OutgoingResponse outgoing, bool flush, CancellationToken cancellationToken)
    {
        var response = outgoing.Response;
        if (_abandoned is not null && (response.Canceled ? _abandoned.Remove(response.WatchId) : _abandoned.Contains(response.WatchId)))
        {
            return Task.CompletedTask;
        }

        // The next response may be dropped, and then flushes nothing.
        return outgoing.Deferred is { } deferred
            ? WriteDeferred(response, deferred, outgoing.MayFragment, cancellationToken)
            : Write(response, outgoing.MayFragment, flush || _abandoned is not null, cancellationToken);
    }

    [LoggerMessage(1, LogLevel.Warning, "Canceled a watcher: {Reason}")]
    private static partial void LogCanceled(ILogger logger, string reason);

    private Task Write(WatchResponse response, bool mayFragment, bool flush, CancellationToken cancellationToken) =>
        mayFragment && response.CalculateSize() >= maxMessageBytes
            ? Split(response, cancellationToken)
            : responses.Write(response, flush, cancellationToken);

    private async Task Split(WatchResponse response, CancellationToken cancellationToken)
    {
        foreach (var fragment in WatchFragments.Of(response, maxMessageBytes))
        {
            await responses.Write(fragment, flush: true, cancellationToken);
        }
    }

    private async Task WriteDeferred(WatchResponse head, DeferredResponse deferred, bool mayFragment, CancellationToken cancellationToken)
    {
        try
        {
            await (mayFragment ? WriteFragments(head, deferred, cancellationToken) : WriteWhole(head, deferred, cancellationToken));
        }
        catch (WatchResponseTooLargeException exception)
        {
            LogCanceled(logger, exception.Message);
            deferred.Abandon();
            (_abandoned ??= []).Add(head.WatchId);
            var canceled = new WatchResponse(head) { Canceled = true, CancelReason = exception.Message };
            canceled.Header.Revision = deferred.FirstRevision - 1;
            await responses.Write(canceled, flush: true, cancellationToken);
            await onCanceled();
        }
    }

    // Each chunk waits for the next, because the last one has the response's own flag.
    private async Task WriteFragments(WatchResponse head, DeferredResponse deferred, CancellationToken cancellationToken)
    {
        WatchResponse? previous = null;
        await foreach (var chunk in deferred.Read(isEncoded: isPaced, cancellationToken))
        {
            if (previous is not null)
            {
                previous.Fragment = true;
                await Write(previous, mayFragment: true, flush: true, cancellationToken);
            }

            previous = new WatchResponse(head) { Events = { chunk } };
        }

        await Write(previous!, mayFragment: true, flush: true, cancellationToken);
    }

    private async Task WriteWhole(WatchResponse head, DeferredResponse deferred, CancellationToken cancellationToken)
    {
        if (isPaced)
        {
            await responses.Write(new StreamedWatchResponse(head, deferred, cancellationToken), flush: true, cancellationToken);
            return;
        }

        var whole = head.Clone();
        var bytes = 0L;
        await foreach (var chunk in deferred.Read(isEncoded: false, cancellationToken))
        {
            bytes += chunk.Sum(static change => change.CalculateSize());
            WatchResponseTooLargeException.ThrowIfAbove(bytes, Math.Max(MaxUnpacedBytes, 4L * maxMessageBytes), chunk[^1]);
            whole.Events.Add(chunk);
        }

        await responses.Write(whole, flush: true, cancellationToken);
    }
}
