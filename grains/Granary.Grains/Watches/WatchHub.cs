using Google.Protobuf;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Streams;

namespace Granary.Grains.Watches;

/// <summary>
/// Owns a silo's watch streams and its position in the commit stream, and dispatches each commit to the matching watchers. Not thread-safe.
/// </summary>
/// <remarks>
/// <para>
/// Each watcher receives its events in order, without gaps or duplicates. This follows from one invariant: a watcher records the position of
/// its next event, nothing before that position is sent again, and the position advances only past events that its send buffer has accepted
/// or that it does not watch. <see cref="WatcherStates"/> moves a watcher between live delivery and catch-up from history, which the
/// <see cref="CatchUpScheduler"/> plans.
/// </para>
/// <para>
/// A watcher joins the live group only at a revision boundary, and only when its next revision is greater than <see cref="Position"/>. It
/// has then seen everything that the group has. If a pass took it further than the hub, live delivery skips the revisions that it already
/// has. The commit stream itself is unreliable: a repeated commit is ignored, and a gap sends the synced watchers to history.
/// </para>
/// </remarks>
internal sealed class WatchHub
{
    // As in etcd, an empty key stands for the smallest one.
    private static readonly ByteString SmallestKey = ByteString.CopyFrom(0);

    private readonly Dictionary<long, WatchStream> _streams = [];
    private readonly WatcherStates _states;
    private readonly CatchUpScheduler _catchUp;
    private readonly ProgressReports _progress;
    private readonly WatchMetrics _metrics;

    /// <param name="position">The last revision that counts as delivered.</param>
    /// <param name="metrics">The server's watch metrics.</param>
    /// <param name="changesPerPass">The number of changes that one catch-up pass scans.</param>
    public WatchHub(long position, WatchMetrics metrics, int changesPerPass = 8192)
    {
        Position = position;
        _metrics = metrics;
        _states = new WatcherStates(Pins, metrics);
        _catchUp = new CatchUpScheduler(_states, Pins, metrics, changesPerPass);
        _progress = new ProgressReports(_streams);
    }

    /// <summary>The last revision delivered to the live group.</summary>
    public long Position { get; private set; }

    public PinningWatchers Pins { get; } = new();

    /// <summary>The keys of each watcher.</summary>
    public IEnumerable<KeyRange> Watched => _streams.Values.SelectMany(static stream => stream.Watchers.Values).Select(static watcher => watcher.Keys);

    /// <summary>Creates a watcher. It starts after <paramref name="storeRevision"/> unless the request specifies a revision.</summary>
    public void Create(long number, WatchSendBuffer sendBuffer, WatchCreateRequest request, long storeRevision)
    {
        var stream = Stream(number, sendBuffer);
        var keys = KeysOf(request);
        long? id = null;
        var reason = request.StartRevision < 0 ? EtcdError.Compacted.Text
            : keys.IsEmpty ? "mvcc: watcher range is empty"
            : (id = stream.Id(request.WatchId)) is null ? "mvcc: duplicate watch ID provided on the WatchStream"
            : null;
        if (reason is not null)
        {
            Reject(stream, reason, storeRevision);
            return;
        }

        // Counted first, so that a client that has the response finds its watcher in the metrics.
        _metrics.Watchers.Add(1);
        stream.Reply(new WatchResponse { WatchId = id!.Value, Created = true }, storeRevision);
        var watcher = new Watcher(stream, id.Value, keys, request, request.StartRevision == 0 ? storeRevision + 1 : request.StartRevision);
        stream.Watchers.Add(watcher.Id, watcher);
        _states.JoinOrQueue(watcher, Position);
    }

    /// <summary>Returns the key range that a request watches.</summary>
    public static KeyRange KeysOf(WatchCreateRequest request) => new(request.Key.IsEmpty ? SmallestKey : request.Key, request.RangeEnd);

    /// <summary>Replies that a watcher was not created, and why.</summary>
    public void Reject(long number, WatchSendBuffer sendBuffer, string reason, long storeRevision) => Reject(Stream(number, sendBuffer), reason, storeRevision);

    /// <summary>Cancels a watcher at the client's request. There is no response if the watcher does not exist.</summary>
    public void Cancel(long number, long id, long storeRevision)
    {
        if (_streams.TryGetValue(number, out var stream) && stream.Watchers.TryGetValue(id, out var watcher))
        {
            _states.Remove(watcher, new WatchResponse { WatchId = id, Canceled = true }, storeRevision);
        }
    }

    /// <summary>Frees a stream and its watchers.</summary>
    public void Close(long number)
    {
        if (_streams.Remove(number, out var stream))
        {
            foreach (var watcher in stream.Watchers.Values.ToList())
            {
                _states.Remove(watcher);
            }
        }
    }

    /// <summary>Reports the progress of a whole stream, once the live group has reached <paramref name="storeRevision"/>.</summary>
    public void RequestProgress(long number, long storeRevision) => _progress.Report(number, storeRevision, ofStream: true, Position);

    /// <summary>
    /// Reports progress to the stream's idle watchers that requested it, once the live group has reached <paramref name="storeRevision"/>.
    /// </summary>
    public void NotifyProgress(long number, long storeRevision) => _progress.Report(number, storeRevision, ofStream: false, Position);

    /// <summary>Resumes the catch-up of a stream's stalled watchers, because its send buffer has capacity again.</summary>
    public void Resume(long number)
    {
        if (_streams.TryGetValue(number, out var stream))
        {
            _states.Resume(stream);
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
            SkipTo(commit.Revision);
        }

        if (commit.Unlisted is { } ranges)
        {
            // The commit is too large to carry its events.
            foreach (var watcher in _states.Live.Watching(ranges, commit.Revision))
            {
                _states.CatchUpPinned(watcher, commit.Revision);
            }
        }
        else
        {
            _states.Live.Deliver(commit);
        }

        Position = commit.Revision;
        _progress.NotifyDue(Position);
    }

    /// <summary>Catches up all watchers from history, because the commit stream has stalled.</summary>
    public void AdvanceWithoutStream(long storeRevision)
    {
        _metrics.Gaps.Add(storeRevision - Position);
        SkipTo(storeRevision + 1);
        Position = storeRevision;
        _progress.NotifyDue(Position);
    }

    /// <inheritdoc cref="CatchUpScheduler.NextPass"/>
    public CatchUpPass? NextPass() => _catchUp.NextPass();

    /// <inheritdoc cref="CatchUpScheduler.Complete"/>
    public void Complete(CatchUpPass pass) => _catchUp.Complete(pass, Position);

    /// <inheritdoc cref="CatchUpScheduler.Abandon"/>
    public void Abandon(CatchUpPass pass) => _catchUp.Abandon(pass);

    private WatchStream Stream(long number, WatchSendBuffer sendBuffer)
    {
        if (!_streams.TryGetValue(number, out var stream))
        {
            _streams.Add(number, stream = new WatchStream(sendBuffer));
        }

        return stream;
    }

    private static void Reject(WatchStream stream, string reason, long storeRevision) =>
        stream.Reply(new WatchResponse { WatchId = WatchStream.NoWatcher, Created = true, Canceled = true, CancelReason = reason }, storeRevision);

    /// <summary>Sends the synced watchers that need a revision before <paramref name="revision"/> to history.</summary>
    private void SkipTo(long revision)
    {
        foreach (var stream in _streams.Values)
        {
            foreach (var watcher in stream.Watchers.Values)
            {
                if (watcher.State == WatcherState.Synced && watcher.Next < revision)
                {
                    _states.CatchUpPinned(watcher, Math.Max(watcher.Next, Position + 1));
                }
            }
        }
    }
}
