using Granary.Protos;
using Granary.Streams.Reading;

namespace Granary.Grains.Watches;

/// <summary>The fan-out to a hub's watchers: turns their events into responses, and keeps the pins and the metrics current.</summary>
/// <remarks>
/// Events that a send buffer rejects are dropped and read again later, so a slow client costs bounded memory and delays no other stream.
/// The metrics call a live watcher synced, a lagging one unsynced, and a paused one stalled.
/// </remarks>
internal sealed class WatcherFanOut(long position, PinningWatchers pins, WatchMetrics metrics, int changesPerPass)
    : FanOut(position, new PassLimits(WatchersPerPass, changesPerPass))
{
    private const int WatchersPerPass = 512;

    /// <summary>Resumes the catch-up of a stream's paused watchers.</summary>
    public void Resume(WatchStream stream)
    {
        foreach (var watcher in stream.Watchers.Values)
        {
            if (watcher.State == CursorState.Paused)
            {
                Schedule(watcher);
            }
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

    protected override bool HasCapacity(Cursor cursor)
    {
        var watcher = (Watcher)cursor;
        return watcher.Stream.SendBuffer.HasSpace(watcher.Id);
    }

    protected override void DeliverLive(Cursor cursor, MatchedCommit match)
    {
        var watcher = (Watcher)cursor;
        var events = match.Select(watcher.Selection);
        if (events.Count == 0)
        {
            return;
        }

        var response = NewResponse(watcher, match.Revision);
        var eventBytes = 0;
        foreach (var change in events)
        {
            response.Events.Add(change);
            eventBytes += EventSize.Of(change);
        }

        if (SendOrPause(watcher, response, eventBytes, match.TraceParent))
        {
            return;
        }

        metrics.FellBehind.Add(1);
        var sendBuffer = watcher.Stream.SendBuffer;
        if (sendBuffer.IsInFragmentsOfOther(watcher.Id) || sendBuffer.AwaitsGrant)
        {
            // Another watcher's fragments block the buffer, or other streams hold the budget; the client itself may not be slow.
            pins.Add(watcher);
        }
    }

    protected override void DeliverHistory(Cursor cursor, PassPart part)
    {
        var watcher = (Watcher)cursor;

        // The last fragment must be sent even if it is empty.
        var endsFragments = watcher.IsInFragments && part.End.Revision > watcher.Next;
        if (part.Events.Count > 0 || endsFragments)
        {
            // A client that resumes from the header's revision must not skip events that were not sent.
            var lastRevision = Math.Max(part.LastRevision, watcher.Next);
            var response = NewResponse(watcher, part.StoreRevision ?? lastRevision);
            var isFragment = lastRevision == part.End.Revision;
            response.Fragment = isFragment;
            response.Events.AddRange(part.Events);
            if (!SendOrPause(watcher, response, part.SizeBytes, commitTrace: null))
            {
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
    private bool SendOrPause(Watcher watcher, WatchResponse response, int eventBytes, string? commitTrace)
    {
        var outgoing = new OutgoingResponse(response, EventSize.OfEnvelope + eventBytes, watcher.Selection.MaySplitRevision, commitTrace);
        if (!watcher.Stream.SendBuffer.TryOffer(outgoing))
        {
            Move(watcher, CursorState.Paused);
            return false;
        }

        watcher.IsQuiet = false;
        metrics.Events.Add(response.Events.Count);
        return true;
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
