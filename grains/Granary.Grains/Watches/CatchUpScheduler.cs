using Granary.Protos;

namespace Granary.Grains.Watches;

/// <summary>Groups the unsynced watchers into catch-up passes, and delivers what the passes have read. Not thread-safe.</summary>
/// <remarks>
/// A watcher is either queued or in one pass, never both. A pass runs concurrently with the hub and changes no watcher. Positions advance
/// only in <see cref="Complete"/>, after the send buffer has accepted the events, so a failed or rejected pass is simply read again.
/// </remarks>
internal sealed class CatchUpScheduler(WatcherStates states, PinningWatchers pins, WatchMetrics metrics, int changesPerPass)
{
    /// <summary>Returns the next catch-up pass, or null if no lagging watcher has capacity in its send buffer.</summary>
    public CatchUpPass? NextPass()
    {
        var pass = new CatchUpPass(changesPerPass);

        // A watcher that is before the first one, or too far after it, waits for a later pass.
        for (var left = states.Unsynced.Count; left > 0 && !pass.IsFull; left--)
        {
            var watcher = states.Unsynced.Dequeue();
            if (watcher.State != WatcherState.Unsynced)
            {
                continue;
            }

            if (!watcher.Stream.SendBuffer.HasSpace(watcher.Id))
            {
                states.Stall(watcher);
            }
            else if (!pass.TryAdd(watcher))
            {
                states.Unsynced.Enqueue(watcher);
            }
        }

        return pass.IsEmpty ? null : pass;
    }

    /// <summary>Delivers the events that a pass has read, and moves the watchers that have caught up to the live group.</summary>
    public void Complete(CatchUpPass pass, long position)
    {
        foreach (var part in pass.Parts)
        {
            var watcher = part.Watcher;
            if (watcher.State == WatcherState.Gone)
            {
                continue;
            }

            if (part.IsCompacted)
            {
                CancelCompacted(watcher, pass.CompactedRevision);
                continue;
            }

            if (part.Response is { } response)
            {
                if (!watcher.Stream.SendBuffer.TryOffer(new OutgoingResponse(response, part.SizeBytes, watcher.MayFragment)))
                {
                    states.Stall(watcher);
                    continue;
                }

                watcher.IsQuiet = false;
                metrics.Events.Add(response.Events.Count);
                if (watcher.IsInFragments && !response.Fragment)
                {
                    // The stream's other watchers had to wait for this last fragment.
                    states.Resume(watcher.Stream);
                }

                watcher.IsInFragments = response.Fragment;
            }

            if (watcher.PinsHistory && watcher.Position != part.Position)
            {
                pins.RecordProgress();
            }

            watcher.Position = part.Position;
            states.JoinOrQueue(watcher, position);
        }
    }

    /// <summary>Requeues the watchers of a pass that failed.</summary>
    public void Abandon(CatchUpPass pass)
    {
        foreach (var part in pass.Parts)
        {
            states.Unsynced.Enqueue(part.Watcher);
        }
    }

    // The ID is freed immediately, and progress notifications no longer wait for the watcher. etcd keeps both until the client reacts.
    private void CancelCompacted(Watcher watcher, long compactedRevision)
    {
        metrics.Compacted.Add(1);
        states.Remove(watcher, new WatchResponse { WatchId = watcher.Id, Canceled = true, CompactRevision = compactedRevision }, 0);
    }
}
