using Google.Protobuf;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Replicas;
using Granary.Streams;

namespace Granary.Grains.Watches;

/// <summary>
/// Dispatches the events of each commit to the matching watchers, and catches up lagging watchers from history. Not thread-safe.
/// </summary>
/// <remarks>
/// <para>
/// Each watcher receives its events in order, without gaps or duplicates. This follows from one invariant: a watcher records the position of
/// its next event, nothing before that position is sent again, and the position advances only past events that its send buffer has accepted
/// or that it does not watch. A watcher is in one of three states:
/// </para>
/// <list type="bullet">
/// <item>Synced: it is in the live group, and receives each commit as the stream delivers it.</item>
/// <item>Unsynced: it reads history in bounded catch-up passes, which run concurrently with live delivery.</item>
/// <item>
/// Stalled: its send buffer has no capacity for it. Events are dropped instead of queued, so a slow client costs bounded memory and delays
/// no other stream. It becomes unsynced when the buffer has capacity again.
/// </item>
/// </list>
/// <para>
/// A watcher joins the live group only at a revision boundary, and only when its next revision is greater than <see cref="Position"/>. It
/// has then seen everything that the group has. If a pass took it further than the hub, live delivery skips the revisions that it already
/// has. The commit stream itself is unreliable: a repeated commit is ignored, and a gap sends the synced watchers to history.
/// </para>
/// <para>
/// A watcher whose next revision has been compacted is canceled. The exception is a watcher that lags through no fault of its client: the
/// stream had a gap, a commit was too large to carry its events, or another watcher's fragments blocked the send buffer. The code calls
/// such a watcher "owed". <c>HistoryPin</c> pins its history for as long as such watchers make progress.
/// </para>
/// </remarks>
internal sealed class WatchHub
{

    private static readonly ByteString EmptyKeyMeans = ByteString.CopyFrom(0);

    private readonly Dictionary<long, WatchStream> _streams = [];

    private readonly LiveGroup _live;

    // The unsynced watchers, in the order in which they join catch-up passes.
    private readonly Queue<Watcher> _behind = new();

    private readonly ProgressReports _progress;

    // The watchers whose pending catch-up pins history.
    private readonly HashSet<Watcher> _pinned = [];

    private readonly int _changesPerPass;
    private readonly WatchMetrics _metrics;

    /// <param name="position">The last revision that counts as delivered.</param>
    /// <param name="metrics">The server's watch metrics.</param>
    /// <param name="changesPerPass">The number of changes that one catch-up pass scans.</param>
    public WatchHub(long position, WatchMetrics metrics, int changesPerPass = 8192)
    {
        Position = position;
        _metrics = metrics;
        _changesPerPass = changesPerPass;
        _live = new LiveGroup(FallBehind, metrics);
        _progress = new ProgressReports(_streams);
    }

    /// <summary>The last revision delivered to the live group.</summary>
    public long Position { get; private set; }

    /// <summary>Creates a watcher. It starts after <paramref name="storeRevision"/> unless the request specifies a revision.</summary>
    public void Create(long number, WatchSendBuffer sendBuffer, WatchCreateRequest request, long storeRevision)
    {
        var stream = Stream(number, sendBuffer);
        var keys = KeysOf(request);
        long? id = null;
        var refusal = request.StartRevision < 0 ? EtcdError.Compacted.Text
            : keys.IsEmpty ? "mvcc: watcher range is empty"
            : (id = stream.Id(request.WatchId)) is null ? "mvcc: duplicate watch ID provided on the WatchStream"
            : null;
        if (refusal is not null)
        {
            Refuse(stream, refusal, storeRevision);
            return;
        }

        // Counted first, so that a client that has the response finds its watcher in the metrics.
        _metrics.Watchers.Add(1);
        stream.Reply(new WatchResponse { WatchId = id!.Value, Created = true }, storeRevision);
        var watcher = new Watcher(stream, id.Value, keys, request, request.StartRevision == 0 ? storeRevision + 1 : request.StartRevision);
        stream.Watchers.Add(watcher.Id, watcher);
        JoinOrWait(watcher);
    }

    /// <summary>Returns the key range that a request watches.</summary>
    public static KeyRange KeysOf(WatchCreateRequest request) => new(request.Key.IsEmpty ? EmptyKeyMeans : request.Key, request.RangeEnd);

    /// <summary>Replies that a watcher was not created, and why.</summary>
    public void Refuse(long number, WatchSendBuffer sendBuffer, string reason, long storeRevision) => Refuse(Stream(number, sendBuffer), reason, storeRevision);

    /// <summary>Cancels a watcher at the client's request. There is no response if the watcher does not exist.</summary>
    public void Cancel(long number, long id, long storeRevision)
    {
        if (_streams.TryGetValue(number, out var stream) && stream.Watchers.TryGetValue(id, out var watcher))
        {
            Drop(watcher, new WatchResponse { WatchId = id, Canceled = true }, storeRevision);
        }
    }

    /// <summary>Frees a stream and its watchers.</summary>
    public void Close(long number)
    {
        if (_streams.Remove(number, out var stream))
        {
            foreach (var watcher in stream.Watchers.Values.ToList())
            {
                Drop(watcher);
            }
        }
    }

    /// <summary>Reports the progress of a whole stream, once the live group has reached <paramref name="storeRevision"/>.</summary>
    public void RequestProgress(long number, long storeRevision) => _progress.Tell(number, storeRevision, ofStream: true, Position);

    /// <summary>
    /// Reports progress to the stream's idle watchers that requested it, once the live group has reached <paramref name="storeRevision"/>.
    /// </summary>
    public void NotifyProgress(long number, long storeRevision) => _progress.Tell(number, storeRevision, ofStream: false, Position);

    /// <summary>Resumes the catch-up of a stream's stalled watchers, because its send buffer has capacity again.</summary>
    public void Resume(long number)
    {
        if (_streams.TryGetValue(number, out var stream))
        {
            Resume(stream);
        }
    }

    /// <summary>Delivers a commit to the watchers of its keys. A duplicate is ignored; missing revisions are read from history.</summary>
    public void Deliver(Commit commit)
    {
        if (commit.Revision <= Position)
        {
            return;
        }

        if (commit.Revision > Position + 1)
        {
            _metrics.Gaps.Add(commit.Revision - Position - 1);
            LeaveGapTo(commit.Revision);
        }

        if (commit.Unlisted is { } ranges)
        {
            Owe(commit.Revision, ranges);
        }
        else
        {
            _live.Deliver(commit);
        }

        Position = commit.Revision;
        _progress.NotifyDue(Position);
    }

    /// <summary>Catches up all watchers from history, because the commit stream has stalled.</summary>
    public void GoOnWithoutStream(long storeRevision)
    {
        _metrics.Gaps.Add(storeRevision - Position);
        LeaveGapTo(storeRevision + 1);
        Position = storeRevision;
        _progress.NotifyDue(Position);
    }

    /// <summary>Returns the next catch-up pass, or null if no lagging watcher has capacity in its send buffer.</summary>
    public CatchUpPass? NextPass()
    {
        var pass = new CatchUpPass(_changesPerPass);

        // A watcher that is before the first one, or too far after it, waits for a later pass.
        for (var looked = _behind.Count; looked > 0 && !pass.IsFull; looked--)
        {
            var watcher = _behind.Dequeue();
            if (watcher.State != WatcherState.Unsynced)
            {
                continue;
            }

            if (!watcher.Stream.SendBuffer.HasSpace(watcher.Id))
            {
                Move(watcher, WatcherState.Stalled);
            }
            else if (!pass.TryAdd(watcher))
            {
                _behind.Enqueue(watcher);
            }
        }

        return pass.IsEmpty ? null : pass;
    }

    /// <summary>Delivers the events that a pass has read, and moves the watchers that have caught up to the live group.</summary>
    public void Complete(CatchUpPass pass)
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
                    Move(watcher, WatcherState.Stalled);
                    continue;
                }

                watcher.IsQuiet = false;
                _metrics.Events.Add(response.Events.Count);
                if (watcher.IsInFragments && !response.Fragment)
                {
                    // The stream's other watchers had to wait for this last fragment.
                    Resume(watcher.Stream);
                }

                watcher.IsInFragments = response.Fragment;
            }

            PendingSteps += watcher.PinsHistory && watcher.Place != part.Place ? 1 : 0;
            watcher.Place = part.Place;
            JoinOrWait(watcher);
        }
    }

    /// <summary>Requeues the watchers of a pass that failed.</summary>
    public void Abandon(CatchUpPass pass)
    {
        foreach (var part in pass.Parts)
        {
            _behind.Enqueue(part.Watcher);
        }
    }

    /// <summary>The number of watchers whose pending catch-up pins history.</summary>
    public int PendingCount => _pinned.Count;

    /// <summary>Increases whenever a watcher that pins history makes progress, or a watcher starts to pin it.</summary>
    public long PendingSteps { get; private set; }

    /// <summary>The oldest revision that a pending catch-up pins, or null if there is none.</summary>
    public long? PinnedRevision() => _pinned.Count == 0 ? null : _pinned.Min(static watcher => watcher.Next);

    private WatchStream Stream(long number, WatchSendBuffer sendBuffer)
    {
        if (!_streams.TryGetValue(number, out var stream))
        {
            _streams.Add(number, stream = new WatchStream(sendBuffer));
        }

        return stream;
    }

    private static void Refuse(WatchStream stream, string reason, long storeRevision) =>
        stream.Reply(new WatchResponse { WatchId = WatchStream.NoWatcher, Created = true, Canceled = true, CancelReason = reason }, storeRevision);

    /// <summary>Adds a watcher to the live group if it has caught up, and otherwise queues it for a catch-up pass.</summary>
    private void JoinOrWait(Watcher watcher)
    {
        if (watcher.Next > Position && watcher.Place.Sub == 0)
        {
            Move(watcher, WatcherState.Synced);
        }
        else
        {
            Move(watcher, WatcherState.Unsynced);
            _behind.Enqueue(watcher);
        }
    }

    /// <summary>Changes a watcher's state, and updates the live group and the metrics.</summary>
    private void Move(Watcher watcher, WatcherState state)
    {
        if (watcher.State == WatcherState.Synced)
        {
            _live.Leave(watcher);
        }

        Count(watcher, -1);
        watcher.State = state;
        Count(watcher, 1);
        if (state == WatcherState.Synced)
        {
            _live.Join(watcher);
        }

        if (watcher.PinsHistory && state is WatcherState.Synced or WatcherState.Gone)
        {
            watcher.PinsHistory = false;
            _pinned.Remove(watcher);
        }
    }

    private void Count(Watcher watcher, int one)
    {
        if (watcher.State is WatcherState.Unsynced or WatcherState.Stalled)
        {
            watcher.Stream.Behind += one;
            _metrics.Behind.Add(one);
        }

        switch (watcher.State)
        {
            case WatcherState.Synced:
                _metrics.Synced.Add(one);
                break;
            case WatcherState.Unsynced:
                _metrics.Unsynced.Add(one);
                break;
            case WatcherState.Stalled:
                _metrics.Stalled.Add(one);
                break;
        }
    }

    /// <summary>Removes a watcher, and sends the final response if one is given.</summary>
    private void Drop(Watcher watcher, WatchResponse? reply = null, long revision = 0)
    {
        Move(watcher, WatcherState.Gone);
        watcher.Stream.Watchers.Remove(watcher.Id);
        if (reply is not null)
        {
            watcher.Stream.Reply(reply, revision);
        }

        if (watcher.IsInFragments)
        {
            watcher.IsInFragments = false;
            watcher.Stream.SendBuffer.EndFragments();
            Resume(watcher.Stream);
        }

        _metrics.Watchers.Add(-1);
    }

    // The ID is freed immediately, and progress notifications no longer wait for the watcher. etcd keeps both until the client reacts.
    private void CancelCompacted(Watcher watcher, long compactedRevision)
    {
        _metrics.Compacted.Add(1);
        Drop(watcher, new WatchResponse { WatchId = watcher.Id, Canceled = true, CompactRevision = compactedRevision }, 0);
    }

    private void FallBehind(Watcher watcher, long next)
    {
        if (watcher.Stream.SendBuffer.IsInFragmentsOfOther(watcher.Id))
        {
            // Another watcher's fragments block the buffer; the client itself may not be slow.
            UpdatePin(watcher, next);
        }

        watcher.Place = new EventPlace(next);
        Move(watcher, WatcherState.Stalled);
        _metrics.FellBehind.Add(1);
    }

    private void Resume(WatchStream stream)
    {
        foreach (var watcher in stream.Watchers.Values)
        {
            if (watcher.State == WatcherState.Stalled)
            {
                Move(watcher, WatcherState.Unsynced);
                _behind.Enqueue(watcher);
            }
        }
    }

    /// <summary>Sends the watchers of a commit's ranges to history, because the commit is too large to carry its events.</summary>
    private void Owe(long revision, IReadOnlyList<CommitRange> ranges)
    {
        foreach (var watcher in _live.Watching(ranges, revision))
        {
            Owe(watcher, revision);
        }
    }

    /// <summary>Moves a watcher out of the live group through no fault of its client, and pins the history that it needs.</summary>
    private void Owe(Watcher watcher, long next)
    {
        UpdatePin(watcher, next);
        Move(watcher, WatcherState.Unsynced);
        _behind.Enqueue(watcher);
    }

    private void UpdatePin(Watcher watcher, long next)
    {
        watcher.Place = new EventPlace(next);
        watcher.PinsHistory = true;
        _pinned.Add(watcher);
        PendingSteps++;
    }

    private void LeaveGapTo(long revision)
    {
        foreach (var stream in _streams.Values)
        {
            foreach (var watcher in stream.Watchers.Values)
            {
                if (watcher.State == WatcherState.Synced && watcher.Next < revision)
                {
                    Owe(watcher, Math.Max(watcher.Next, Position + 1));
                }
            }
        }
    }
}
