using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Feed;
using Granary.Streams.Reading;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Streams.Subscribers;

/// <summary>The subscription of a silo's watch hub to <see cref="CommitStream.WatchesOf"/>.</summary>
/// <remarks>
/// Watchers end with the hub's activation, so nothing is stored. The hub is reentrant and on this silo, so each batch is a turn on its
/// scheduler instead of a grain call. The hub is also the stream's filter: commits that match no watcher cost it no turn.
/// </remarks>
internal sealed class WatchSubscriber(Replica replica) : ISubscriber
{
    private Reading? _current;

    public string Name => "the watch hub";

    public Task<Guid> Subscribe(StreamId stream, CommitHandler handler, long? from)
    {
        var hub = handler.BatchObserver!;

        // One read of history is far cheaper than a gap, which would send every watcher to catch up.
        var id = Guid.NewGuid();
        var reader = new FeedReader(replica.Feed, from ?? replica.State.Revision + 1, (ICommitFilter)hub) { History = replica };

        // A silo has one hub, so an earlier reader belongs to an activation that failed before it could unsubscribe.
        Interlocked.Exchange(ref _current, new Reading(id, reader))?.Reader.Dispose();
        reader.Start(commits => Deliver(hub, commits), exception => hub.OnErrorAsync(exception).Ignore(), TaskScheduler.Current);
        return Task.FromResult(id);
    }

    public Task<bool> Resume(StreamId stream, Guid id, CommitHandler handler, long? from) => Task.FromResult(false);

    public Task Unsubscribe(StreamId stream, Guid id)
    {
        if (_current is { } reading && reading.Id == id && Interlocked.CompareExchange(ref _current, null, reading) == reading)
        {
            reading.Reader.Dispose();
        }

        return Task.CompletedTask;
    }

    // Only the hub has its handle, so that no other caller can end its subscription.
    public Task<IEnumerable<Guid>> List(StreamId stream) => Task.FromResult<IEnumerable<Guid>>([]);

    private static Task Deliver(IAsyncBatchObserver<Commit> hub, Commit[] commits)
    {
        var items = Array.ConvertAll(commits, static commit => new SequentialItem<Commit>(commit, new RevisionToken(commit.Revision)));
        return hub.OnNextAsync(items);
    }

    private sealed record Reading(Guid Id, FeedReader Reader);
}
