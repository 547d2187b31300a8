using Google.Protobuf;
using Granary.Grains.Watches;
using Granary.Protos;
using Granary.Storage.Replicas;
using Granary.Streams.Reading;

namespace Granary.Grains.Tests.Watches;

/// <summary>A hub over a replica, two clients, and what they were sent.</summary>
internal sealed class HubWorld : IDisposable
{
    private const int MaxPasses = 20_000;

    private readonly ReplicatedModel _store;
    private readonly WatchHub _hub;
    private readonly PhysicalCompaction _compaction;
    private readonly Dictionary<int, HubClient> _clients;
    private CatchUpPass? _pass;
    private bool _isRead;
    private long _cursor = 2;

    public HubWorld(
        int listedDeletions = int.MaxValue - 1, int changesPerPass = 4, WatchBudget? budget = null, int revisionBytes = 8 << 20)
    {
        budget ??= new WatchBudget(long.MaxValue);
        _clients = new() { [1] = new HubClient(900, budget), [2] = new HubClient(1 << 20, budget) };
        _store = new ReplicatedModel(listedDeletions);
        _hub = new WatchHub(position: 1, NoMetrics.Watches, changesPerPass, revisionBytes);
        _compaction = new PhysicalCompaction(_store.Replica, 2);
        PublishPosition();
    }

    public long Position => _hub.Position;

    public int PinningCount => _hub.Pins.Count;

    public bool IsReclaimed => _compaction.IsDone;

    public List<WatchResponse> Received(int stream) => _clients[stream].Received;

    public void CheckPins() => _hub.Pins.Check();

    public void Do(object action)
    {
        switch (action)
        {
            case WriteAction write:
                _store.Write(write.Request);
                break;
            case CompactAction compact:
                _store.Compact(_store.Model.Revision - compact.Back);
                break;
            case ReclaimAction reclaim:
                for (var i = 0; i < reclaim.Steps && _store.Replica.Pin.TryRemove(_store.Replica.State.CompactedRevision); i++)
                {
                    _compaction.Step();
                }

                break;
            case ApplyDeferredAction apply:
                _store.CleanUpBulkDeletion(apply.Changes);
                break;
            case DeliverAction deliver:
                Deliver(deliver.Count, deliver.Skip);
                break;
            case CreateAction create:
                Create(create);
                break;
            case CancelAction cancel:
                _clients[cancel.Stream].Cancelled.Add(cancel.Id);
                _hub.Cancel(cancel.Stream, cancel.Id, _store.Replica.State.Revision);
                break;
            case TakeAction take:
                for (var i = 0; i < take.Count && Take(take.Stream); i++)
                {
                }

                break;
            case BeginPassAction when _pass is null:
                (_pass, _isRead) = (_hub.FanOut.NextPass(), false);
                break;
            case ReadPassAction when _pass is not null && !_isRead:
                _pass.Run(_store.Replica);
                _isRead = true;
                break;
            case EndPassAction when _pass is not null:
                Do(new ReadPassAction());
                _hub.FanOut.Complete(_pass);
                _pass.Dispose();
                _pass = null;
                PublishPosition();
                break;
            case FailPassAction when _pass is not null:
                _hub.FanOut.Abandon(_pass);
                _pass.Dispose();
                _pass = null;
                break;
            case SkipAction skip:
                Skip(skip.Count);
                break;
            case FeedOverflowAction when _hub.Position < _store.Replica.State.Revision:
                _hub.Deliver(FeedCommits.Unlisted(_store.Replica.State.Revision));
                PublishPosition();
                break;
            case ProgressAction { Asked: true } progress:
                _hub.RequestProgress(progress.Stream, _store.Replica.State.Revision);
                break;
            case ProgressAction progress:
                _hub.NotifyProgress(progress.Stream, _store.Replica.State.Revision);
                break;
        }
    }

    /// <summary>Runs until the stream has delivered everything, the clients have read everything, and no watcher lags.</summary>
    public void Settle()
    {
        if (_pass is not null)
        {
            Do(new EndPassAction());
        }

        // One more commit, so that a gap at the end is seen.
        _store.Write(new PutRequest { Key = ByteString.CopyFromUtf8("settled") });
        Deliver(int.MaxValue, 0);
        var passes = 0;
        for (var idle = 0; idle < 2;)
        {
            idle++;
            foreach (var stream in _clients.Keys)
            {
                while (Take(stream))
                {
                    idle = 0;
                }
            }

            while (_hub.FanOut.NextPass() is { } pass)
            {
                Assert.True(++passes < MaxPasses, "The catch-up passes do not end.");
                pass.Run(_store.Replica);
                _hub.FanOut.Complete(pass);
                pass.Dispose();
                PublishPosition();
                idle = 0;
            }
        }
    }

    public void AssertAllDelivered()
    {
        var expected = new ExpectedEvents(_store.Model);
        foreach (var client in _clients.Values)
        {
            foreach (var (id, created) in client.Created)
            {
                expected.AssertDelivered(client.Received, id, created);
            }
        }
    }

    public void Dispose() => _store.Dispose();

    private void Create(CreateAction action)
    {
        var client = _clients[action.Stream];
        var request = action.Request.Clone();
        if (action.IsRelative)
        {
            request.StartRevision = request.StartRevision == 4 ? 0 : Math.Max(1, _store.Model.Revision + 1 + request.StartRevision);
        }

        if (request.Key.IsEmpty || new Mvcc.Keys.KeyRange(request.Key, request.RangeEnd).IsEmpty)
        {
            return;
        }

        var start = request.StartRevision == 0 ? _store.Replica.State.Revision + 1 : request.StartRevision;
        client.Created.Add(client.NextId++, (request, start));
        _hub.Create(action.Stream, client.SendBuffer, request, _store.Replica.State.Revision);
    }

    private void Deliver(int count, int skip)
    {
        _cursor = Math.Clamp(_cursor + skip, 2, _store.Replica.State.Revision + 1);
        while (count > 0)
        {
            var available = FeedCommits.Read(_store.Replica.Feed, _cursor) ?? HistoryCommits.Read(_store.Replica, _cursor);
            if (available?.Take(count).ToArray() is not { } commits)
            {
                // After a compaction, the stream resumes at the oldest available revision.
                Assert.True(_cursor < _store.Replica.State.CompactedRevision, $"Revision {_cursor} cannot be read.");
                _cursor = _store.Replica.State.CompactedRevision;
                continue;
            }

            if (commits.Length == 0)
            {
                return;
            }

            foreach (var commit in commits)
            {
                _hub.Deliver(commit);
                _cursor = commit.Revision + 1;
                count--;
            }

            PublishPosition();
        }
    }

    private void Skip(int count)
    {
        if (_store.Replica.Feed.Read(_cursor, count) is [_, ..] commits && _hub.TrySkip(commits))
        {
            _cursor += commits.Count;
            PublishPosition();
        }
    }

    private void PublishPosition() => _store.Replica.Pin.Update(_hub.Position, _hub.Pins.OldestRevision(), _hub.Pins.Steps);

    private bool Take(int stream)
    {
        var client = _clients[stream];
        var isTaken = client.SendBuffer.TryTake(out var outgoing, out _, out var hasSpaceAgain);
        if (isTaken)
        {
            var deferred = outgoing.Deferred?.Read(isEncoded: false, CancellationToken.None).ToBlockingEnumerable() ?? [];
            outgoing.Response.Events.Add(deferred.SelectMany(static chunk => chunk));
            client.Received.Add(outgoing.Response);
        }

        if (hasSpaceAgain)
        {
            _hub.Resume(stream);
        }

        return isTaken || hasSpaceAgain;
    }
}
