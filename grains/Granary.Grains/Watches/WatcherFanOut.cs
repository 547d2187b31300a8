using Granary.Protos;
using Granary.Streams.Reading;

namespace Granary.Grains.Watches;

/// <summary>The fan-out to a hub's watchers: turns their events into responses, and keeps the pins and the metrics current.</summary>
/// <remarks>
/// Events that a send buffer rejects are dropped and read again later, so a slow client costs bounded memory and delays no other stream.
/// The metrics call a live watcher synced, a lagging one unsynced, and a paused one stalled.
/// </remarks>
internal sealed class WatcherFanOut(long position, PinningWatchers pins, WatchMetrics metrics, int changesPerPass, long revisionBytes)
    : FanOut(position, new PassLimits(WatchersPerPass, changesPerPass) { BytesOfAll = BytesPerPass, RevisionBytes = revisionBytes })
{
    private const int WatchersPerPass = 512;

    // Passes run one at a time, and each waits for a turn of the hub. Watchers of different keys must not divide one response's size.
    private const int BytesPerPass = 4 << 20;

    /// <summary>Resumes the catch-up of a stream's paused watchers. The earliest goes first, because only one may find capacity.</summary>
    public void Resume(WatchStream stream)
    {
        var paused = stream.Watchers.Values.Where(static watcher => watcher.State == CursorState.Paused);
        foreach (var watcher in paused.OrderBy(static watcher => watcher.Next))
        {
            Schedule(watcher);
        }
    }

    /// <summary>Removes a watcher, and sends the final response if one is given.</summary>
    public void Remove(Watcher watcher, WatchResponse? reply = null, long revision = 0)
    {
        Move(watcher, CursorState.Closed);
        watcher.Stream.Watchers.Remove(watcher.Id);
        if (reply is not null)
        {
            watcher.Stream.Reply(reply, revision);
        }

        if (watcher.IsInFragments)
        {
            // The stream's other watchers were waiting for a last fragment that will not come.
            watcher.IsInFragments = false;
            watcher.Stream.SendBuffer.EndFragments();
            Resume(watcher.Stream);
        }

        metrics.Watchers.Add(-1);
    }

    /// <summary>Cancels a watcher if it has lost its permission, and returns whether it has.</summary>
    /// <remarks>Events are read before this check, so none that was written after a revocation passes it.</remarks>
    public bool CancelIfDenied(Watcher watcher)
    {
        if (watcher.Grant?.Check(watcher.Keys) is not { } error)
        {
            return false;
        }

        Remove(watcher, new WatchResponse { WatchId = watcher.Id, Canceled = true, CancelReason = WatchAccess.Reason(error) });
        return true;
    }

    protected override bool HasCapacity(Cursor cursor)
    {
        var watcher = (Watcher)cursor;
        return watcher.Stream.SendBuffer.HasSpace(watcher.Id);
    }

    protected override void DeliverLive(Cursor cursor, MatchedCommit match)
    {
        var watcher = (Watcher)cursor;
        var events = match.Select(watcher.Selection);
        if (events.Count == 0 || CancelIfDenied(watcher))
        {
            return;
        }

        var response = NewResponse(watcher, match.Revision);
        var eventBytes = 0L;
        foreach (var change in events)
        {
            response.Events.Add(change);
            eventBytes += EventSize.Of(change);
        }

        if (TrySend(watcher, response, eventBytes, match.TraceParent))
        {
            return;
        }

        // If only the budget has rejected the events, a pass reads them again, and can defer them.
        metrics.FellBehind.Add(1);
        var sendBuffer = watcher.Stream.SendBuffer;
        var hasSpace = sendBuffer.HasSpace(watcher.Id);
        Move(watcher, hasSpace ? CursorState.Lagging : CursorState.Paused);
        if (hasSpace || sendBuffer.HasDeferred || sendBuffer.IsInFragmentsOfOther(watcher.Id))
        {
            // The client itself may not be slow.
            pins.Add(watcher);
        }
    }

    protected override void DeliverHistory(Cursor cursor, PassPart part)
    {
        var watcher = (Watcher)cursor;
        if (CancelIfDenied(watcher))
        {
            return;
        }

        // The last fragment must be sent even if it is empty.
        var endsFragments = watcher.IsInFragments && part.End.Revision > watcher.Next;
        if (part.Events.Count > 0 || endsFragments)
        {
            // A client that resumes from the header's revision must not skip events that were not sent.
            var lastRevision = Math.Max(part.LastRevision, watcher.Next);
            var response = NewResponse(watcher, part.StoreRevision ?? lastRevision);
            var isFragment = lastRevision == part.End.Revision;
            response.Fragment = isFragment;
            if (!TrySendHistory(watcher, response, part))
            {
                Move(watcher, CursorState.Paused);
                return;
            }

            if (watcher.IsInFragments && !isFragment)
            {
                // The stream's other watchers had to wait for this last fragment.
                Resume(watcher.Stream);
            }

            watcher.IsInFragments = isFragment;
        }

        if (watcher.PinsHistory && watcher.Position.IsBefore(part.End))
        {
            pins.RecordProgress();
        }
    }

    // The ID is freed immediately, and progress notifications no longer wait for the watcher. etcd keeps both until the client reacts.
    protected override void ReportCompacted(Cursor cursor, long compactedRevision)
    {
        var watcher = (Watcher)cursor;
        metrics.Compacted.Add(1);
        Remove(watcher, new WatchResponse { WatchId = watcher.Id, Canceled = true, CompactRevision = compactedRevision });
    }

    protected override void OnSentToHistory(Cursor cursor) => pins.Add((Watcher)cursor);

    protected override void Move(Cursor cursor, CursorState state)
    {
        var watcher = (Watcher)cursor;
        Count(watcher, -1);
        base.Move(watcher, state);
        Count(watcher, 1);
        if (watcher.PinsHistory && state is CursorState.Live or CursorState.Closed)
        {
            pins.Remove(watcher);
        }
    }

    private static WatchResponse NewResponse(Watcher watcher, long revision) =>
        new() { WatchId = watcher.Id, Header = new ResponseHeader { Revision = revision } };

    /// <summary>Returns false if the send buffer has rejected the response.</summary>
    private bool TrySend(Watcher watcher, WatchResponse response, long eventBytes, string? commitTrace, DeferredResponse? deferred = null)
    {
        var bytes = int.CreateSaturating(EventSize.OfEnvelope + eventBytes);
        var outgoing = new OutgoingResponse(response, bytes, watcher.Selection.MaySplitRevision, commitTrace) { Deferred = deferred };
        if (!watcher.Stream.SendBuffer.TryOffer(outgoing))
        {
            deferred?.Dispose();
            return false;
        }

        watcher.IsQuiet = false;
        watcher.Stream.LastSent = Math.Max(watcher.Stream.LastSent, response.Header.Revision);
        metrics.Events.Add(response.Events.Count);
        return true;
    }

    private bool TrySendHistory(Watcher watcher, WatchResponse response, PassPart part)
    {
        if (!HasCapacity(watcher))
        {
            return false;
        }

        if (!part.IsTruncated)
        {
            response.Events.Add(part.Events);
            if (TrySend(watcher, response, part.SizeBytes, commitTrace: null))
            {
                return true;
            }

            response.Events.Clear();
        }

        return part.Events.Count > 0 && TrySend(watcher, response, eventBytes: 0, commitTrace: null, new(watcher, part, metrics));
    }

    private void Count(Watcher watcher, int delta)
    {
        if (watcher.State is CursorState.Lagging or CursorState.Paused)
        {
            watcher.Stream.Behind += delta;
            metrics.Behind.Add(delta);
        }

        switch (watcher.State)
        {
            case CursorState.Live:
                metrics.Synced.Add(delta);
                break;
            case CursorState.Lagging:
                metrics.Unsynced.Add(delta);
                break;
            case CursorState.Paused:
                metrics.Stalled.Add(delta);
                break;
        }
    }
}
