using Google.Protobuf;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Replicas.Feed;
using Granary.Streams;

namespace Granary.Grains.Watches;

/// <summary>Owns a silo's watch streams: creates and cancels their watchers, and reports their progress.</summary>
/// <remarks><see cref="WatcherFanOut"/> delivers the events. Its lock also guards this object.</remarks>
internal sealed class WatchHub
{
    // As in etcd, an empty key stands for the smallest one.
    private static readonly ByteString SmallestKey = ByteString.CopyFrom(0);

    private readonly Dictionary<long, WatchStream> _streams = [];
    private readonly ProgressReports _progress;
    private readonly WatchMetrics _metrics;

    /// <param name="position">The last revision that counts as delivered.</param>
    /// <param name="metrics">The server's watch metrics.</param>
    /// <param name="changesPerPass">The number of changes that one catch-up pass scans.</param>
    /// <param name="revisionBytes">The memory of one revision's events that such a pass may hold.</param>
    public WatchHub(long position, WatchMetrics metrics, int changesPerPass = 8192, long revisionBytes = WatchBudget.MinRevisionBytes)
    {
        _metrics = metrics;
        FanOut = new WatcherFanOut(position, Pins, metrics, changesPerPass, revisionBytes);
        _progress = new ProgressReports(_streams);
    }

    /// <summary>The last revision delivered to the live group.</summary>
    public long Position => FanOut.Position;

    public WatcherFanOut FanOut { get; }

    public PinningWatchers Pins { get; } = new();

    /// <summary>The keys of each watcher.</summary>
    public IEnumerable<KeyRange> Watched => _streams.Values.SelectMany(static stream => stream.Watchers.Values).Select(static watcher => watcher.Keys);

    /// <summary>Creates a watcher. It starts after <paramref name="storeRevision"/> unless the request specifies a revision.</summary>
    public void Create(long number, WatchSendBuffer sendBuffer, WatchCreateRequest request, long storeRevision, WatchGrant? grant = null)
    {
        var stream = Stream(number, sendBuffer);
        var keys = KeysOf(request);
        if (request.StartRevision < 0)
        {
            Reject(stream, EtcdError.Compacted.Text, storeRevision);
            return;
        }

        if (keys.IsEmpty)
        {
            Reject(stream, "mvcc: watcher range is empty", storeRevision);
            return;
        }

        // Its client has already been told that this ID is free.
        if (stream.Watchers.GetValueOrDefault(request.WatchId) is { IsAbandoned: true })
        {
            Cancel(number, request.WatchId, storeRevision);
        }

        if (stream.Id(request.WatchId) is not { } id)
        {
            Reject(stream, "mvcc: duplicate watch ID provided on the WatchStream", storeRevision);
            return;
        }

        // Counted first, so that a client that has the response finds its watcher in the metrics.
        _metrics.Watchers.Add(1);
        stream.Reply(new WatchResponse { WatchId = id, Created = true }, storeRevision);
        var next = request.StartRevision == 0 ? storeRevision + 1 : request.StartRevision;
        var watcher = new Watcher(stream, id, keys, request, next) { Grant = grant };
        stream.Watchers.Add(watcher.Id, watcher);
        FanOut.Schedule(watcher);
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
            FanOut.Remove(watcher, new WatchResponse { WatchId = id, Canceled = true }, storeRevision);
        }
    }

    /// <summary>Cancels the watchers that have lost their permission, including those that have no events.</summary>
    public void CancelDenied()
    {
        foreach (var watcher in _streams.Values.SelectMany(static stream => stream.Watchers.Values).ToList())
        {
            FanOut.CancelIfDenied(watcher);
        }
    }

    /// <summary>Frees a stream and its watchers.</summary>
    public void Close(long number)
    {
        if (_streams.Remove(number, out var stream))
        {
            foreach (var watcher in stream.Watchers.Values.ToList())
            {
                FanOut.Remove(watcher);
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
            foreach (var watcher in stream.Watchers.Values.Where(static watcher => watcher.IsAbandoned).ToList())
            {
                Cancel(number, watcher.Id, Position);
            }

            FanOut.Resume(stream);
        }
    }

    /// <summary>Delivers a commit to the watchers of its keys. A duplicate is ignored; missing revisions are read from history.</summary>
    public void Deliver(Commit commit)
    {
        var missing = commit.Revision - Position - 1;
        if (missing > 0)
        {
            _metrics.Gaps.Add(missing);
        }

        FanOut.Dispatch(commit);
        _progress.NotifyDue(Position);
    }

    /// <summary>Advances past the next commits, if they match no watcher and nothing else depends on them.</summary>
    public bool TrySkip(IReadOnlyList<AppliedCommit> commits)
    {
        // Notifying progress and finding the oldest pin take time for each watcher, which must not delay the log.
        if (_progress.HasPending || Pins.Count > 0)
        {
            return false;
        }

        return FanOut.TryAdvancePast(commits);
    }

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
}
