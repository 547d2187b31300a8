using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Feed;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Streams.SiloStream;

/// <summary>
/// The pulling agent's cache, implemented as a view of the replica. It stores nothing: each cursor reads at its own revision. Only
/// compacted revisions are cache misses.
/// </summary>
internal sealed class CommitCache(Replica replica) : IQueueAdapterCache, IQueueCache
{
    private readonly Replica _replica = replica;
    private int _cursors;

    /// <summary>Whether the stream has a subscriber. If not, nothing needs to be read.</summary>
    public bool IsFollowed => Volatile.Read(ref _cursors) > 0;

    public IQueueCache CreateQueueCache(QueueId queueId) => this;

    public int GetMaxAddCount() => 1;

    public void AddToCache(IList<IBatchContainer> messages)
    {
        // The replica already has them.
    }

    public bool TryPurgeFromCache(out IList<IBatchContainer> purgedItems)
    {
        purgedItems = [];
        return false;
    }

    public bool IsUnderPressure() => false;

    /// <exception cref="QueueCacheMissException">The revision has been compacted.</exception>
    public IQueueCacheCursor GetCacheCursor(StreamId streamId, StreamSequenceToken? token)
    {
        var state = _replica.State;
        if (token is not null && token.SequenceNumber < state.CompactedRevision)
        {
            throw new QueueCacheMissException(token, new RevisionToken(state.CompactedRevision), new RevisionToken(state.Revision));
        }

        return new Cursor(this, streamId, token?.SequenceNumber ?? state.Revision + 1, startsAtToken: token is not null);
    }

    private sealed class Cursor : IQueueCacheCursor
    {
        private readonly CommitCache _cache;
        private readonly StreamId _streamId;
        private readonly FeedFollower _follower;

        // The agent may skip the first item as already delivered, so that item must contain only the token's commit.
        private bool _isFirst;
        private CommitContainer? _current;
        private bool _disposed;

        public Cursor(CommitCache cache, StreamId streamId, long next, bool startsAtToken)
        {
            _cache = cache;
            _streamId = streamId;
            _isFirst = startsAtToken;
            Interlocked.Increment(ref cache._cursors);
            _follower = cache._replica.Feed.Follow(next);
        }

        public IBatchContainer? GetCurrent(out Exception? exception)
        {
            exception = null;
            return _current;
        }

        public bool MoveNext()
        {
            var next = _follower.Next;
            var commits = SiloCommits.Read(_cache._replica, next, _isFirst ? 1 : int.MaxValue);
            if (commits is null)
            {
                var state = _cache._replica.State;
                throw new QueueCacheMissException(new RevisionToken(next), new RevisionToken(state.CompactedRevision), new RevisionToken(state.Revision));
            }

            if (commits.Length == 0)
            {
                _current = null;
                return false;
            }

            if (_isFirst && commits[0].Revision != next)
            {
                // A store's initial revision has no commit.
                commits = [];
            }

            var last = commits.Length > 0 ? commits[^1].Revision : next;
            _isFirst = false;
            _follower.Next = last + 1;
            _current = new CommitContainer(_streamId, last, commits);
            return true;
        }

        public void Refresh(StreamSequenceToken token)
        {
            // The cursor tracks its own position.
        }

        public void RecordDeliveryFailure()
        {
            // Consumers see a gap in the revisions and read it from the replica.
        }

        public void Dispose()
        {
            if (!_disposed)
            {
                _disposed = true;
                _follower.Dispose();
                Interlocked.Decrement(ref _cache._cursors);
            }
        }
    }
}
