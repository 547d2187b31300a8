using Granary.Protos;
using Granary.Streams.Reading;

namespace Granary.Grains.Watches;

/// <summary>
/// Sends progress notifications, once the live group has reached the revision that the store had when they were requested.
/// </summary>
/// <param name="streams">All watch streams, by number.</param>
internal sealed class ProgressReports(IReadOnlyDictionary<long, WatchStream> streams)
{
    // Notifications that were requested while the store was ahead of the commit stream.
    private readonly List<Due> _due = [];

    /// <summary>Whether a notification waits for the live group to advance.</summary>
    public bool HasPending => _due.Count > 0;

    /// <summary>Reports a stream's progress, now or as soon as the live group has reached a revision.</summary>
    /// <param name="stream">The stream's number.</param>
    /// <param name="revision">The revision that the live group must have reached.</param>
    /// <param name="ofStream">True for a requested notification that covers all watchers; false for one to each idle watcher that enabled
    /// them.</param>
    /// <param name="position">The live group's position.</param>
    public void Report(long stream, long revision, bool ofStream, long position)
    {
        var progress = new Due(stream, revision, ofStream);
        if (!TryNotify(progress, position))
        {
            _due.Add(progress);
        }
    }

    /// <summary>Sends the notifications that were waiting for the live group to reach this position.</summary>
    public void NotifyDue(long position)
    {
        for (var i = 0; i < _due.Count;)
        {
            if (TryNotify(_due[i], position))
            {
                _due.RemoveAt(i);
            }
            else
            {
                i++;
            }
        }
    }

    private bool TryNotify(Due progress, long position)
    {
        if (position < progress.Revision)
        {
            return false;
        }

        if (!streams.TryGetValue(progress.Stream, out var stream))
        {
            return true;
        }

        // A pass may have taken a watcher beyond the live group. Its client would resume before events that it already has.
        if (stream.LastSent > position)
        {
            return false;
        }

        if (progress.OfStream)
        {
            var areAllLive = stream.Watchers.Count > 0 && stream.Behind == 0;
            if (areAllLive && stream.Watchers.Values.All(watcher => watcher.StartRevision <= position))
            {
                stream.Reply(new WatchResponse { WatchId = WatchStream.NoWatcher }, position);
            }

            return true;
        }

        if (stream.SendBuffer.WaitingCount > 0)
        {
            // The client is not reading, or a response is just being sent. More would pile up, and the next notification serves as well.
            return true;
        }

        foreach (var watcher in stream.Watchers.Values)
        {
            if (!watcher.WantsProgress)
            {
                continue;
            }

            if (watcher.IsQuiet && watcher.State == CursorState.Live && watcher.StartRevision <= position)
            {
                stream.Reply(new WatchResponse { WatchId = watcher.Id }, position);
            }

            watcher.IsQuiet = true;
        }

        return true;
    }

    private readonly record struct Due(long Stream, long Revision, bool OfStream);
}
