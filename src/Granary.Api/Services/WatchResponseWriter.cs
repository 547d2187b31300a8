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
/// <param name="logger">The server's log.</param>
internal sealed partial class WatchResponseWriter(IResponseStream<IMessage> responses, bool isPaced, int maxMessageBytes, ILogger logger)
{
    // For a caller in the cluster that accepts no fragments. Granary's own clients do.
    private const int MaxUnpacedBytes = 16 << 20;

    // Watchers that were canceled here. Their queued responses would follow a gap, so they are dropped through the hub's last one.
    private HashSet<long>? _abandoned;

    /// <summary>Returns false if it has canceled the watcher instead. The hub must then resume the stream.</summary>
    public async ValueTask<bool> TryWrite(OutgoingResponse outgoing, bool flush, CancellationToken cancellationToken)
    {
        var response = outgoing.Response;
        if (_abandoned is not null && (response.Canceled ? _abandoned.Remove(response.WatchId) : _abandoned.Contains(response.WatchId)))
        {
            return true;
        }

        if (outgoing.Deferred is not { } deferred)
        {
            // The next response may be dropped, and then flushes nothing.
            await Write(response, outgoing.MayFragment, flush || _abandoned is not null, cancellationToken);
            return true;
        }

        try
        {
            await (outgoing.MayFragment
                ? WriteFragments(response, deferred, cancellationToken)
                : WriteWhole(response, deferred, cancellationToken));
            return true;
        }
        catch (WatchResponseTooLargeException exception)
        {
            LogCanceled(logger, exception.Message);
            deferred.Abandon();
            (_abandoned ??= []).Add(response.WatchId);
            var canceled = new WatchResponse(response) { Canceled = true, CancelReason = exception.Message };
            canceled.Header.Revision = deferred.FirstRevision - 1;
            await responses.Write(canceled, flush: true, cancellationToken);
            return false;
        }
    }

    [LoggerMessage(1, LogLevel.Warning, "Canceled a watcher: {Reason}")]
    private static partial void LogCanceled(ILogger logger, string reason);

    private async Task Write(WatchResponse response, bool mayFragment, bool flush, CancellationToken cancellationToken)
    {
        if (!mayFragment || response.CalculateSize() < maxMessageBytes)
        {
            await responses.Write(response, flush, cancellationToken);
            return;
        }

        foreach (var fragment in WatchFragments.Of(response, maxMessageBytes))
        {
            await responses.Write(fragment, flush: true, cancellationToken);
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
