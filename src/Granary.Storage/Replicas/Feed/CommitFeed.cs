namespace Granary.Storage.Replicas.Feed;

/// <summary>
/// Keeps applied commits in memory until the subscribers have read them. One thread publishes; any number read, each at its own position.
/// Commits that survive a garbage collection make its pauses several times as long, so they are dropped early.
/// </summary>
/// <param name="revision">The revision before the first commit that is published.</param>
/// <param name="maxBytes">The most that is retained for a lagging subscriber. The newest commit is always retained.</param>
public sealed class CommitFeed(long revision, int maxBytes)
{
    // The feed is trimmed only occasionally, so up to this much is retained even if it has been read.
    private const int LeastBytes = 256 << 10;

    private readonly Lock _gate = new();
    private readonly HashSet<FeedFollower> _followers = [];
    private readonly List<Waiter> _waiters = [];

    // Used by the publishing thread alone.
    private readonly List<Waiter> _ready = [];

    // The commits from _first to _last, each at its revision modulo the length, a power of two.
    private AppliedCommit?[] _ring = new AppliedCommit?[64];
    private long _first = revision + 1;
    private long _last = revision;
    private long _bytes;
    private long _bytesToLookAt = Math.Min(LeastBytes, maxBytes);

    public RecentSpans Spans { get; } = new();

    /// <summary>The newest revision published.</summary>
    public long LastRevision
    {
        get
        {
            lock (_gate)
            {
                return _last;
            }
        }
    }

    /// <summary>
    /// Reads up to <paramref name="max"/> commits, starting at a revision. The list is empty if that revision is not published yet. Returns
    /// null if it is no longer retained; the caller must then read it from the store.
    /// </summary>
    public IReadOnlyList<AppliedCommit>? Read(long from, int max)
    {
        lock (_gate)
        {
            if (from < _first)
            {
                return null;
            }

            var read = new AppliedCommit[Math.Clamp(_last - from + 1, 0, max)];
            for (var i = 0; i < read.Length; i++)
            {
                read[i] = _ring[Slot(from + i)]!;
            }

            return read;
        }
    }

    /// <summary>Registers a subscriber, for which commits are retained until it has read them.</summary>
    /// <param name="next">The first revision that the subscriber will read.</param>
    /// <param name="filter">Skips the commits for which the subscriber need not be woken.</param>
    public FeedFollower Follow(long next, ICommitFilter? filter = null)
    {
        lock (_gate)
        {
            var follower = new FeedFollower(this, filter) { Next = next };
            _followers.Add(follower);
            return follower;
        }
    }

    internal void Leave(FeedFollower follower)
    {
        lock (_gate)
        {
            _followers.Remove(follower);
            if (_waiters.Find(waiter => waiter.Follower == follower) is { } waiting)
            {
                _waiters.Remove(waiting);
                waiting.TrySetResult();
            }
        }
    }

    internal Task WaitForNext(FeedFollower follower)
    {
        lock (_gate)
        {
            if (_last >= follower.Next || !_followers.Contains(follower))
            {
                return Task.CompletedTask;
            }

            var waiter = new Waiter(follower);
            _waiters.Add(waiter);
            return waiter.Task;
        }
    }

    /// <summary>
    /// Waits until a commit after <paramref name="revision"/> is published. Await it under a task scheduler, as in a grain: otherwise the
    /// continuation runs on the publishing thread and blocks it.
    /// </summary>
    public Task WaitBeyond(long revision, CancellationToken cancellationToken)
    {
        lock (_gate)
        {
            if (_last > revision)
            {
                return Task.CompletedTask;
            }

            var waiter = new Waiter(revision + 1);
            _waiters.Add(waiter);
            return waiter.Task.WaitAsync(cancellationToken);
        }
    }

    /// <summary>Continues after a revision whose commits are only in the store, and wakes the subscribers.</summary>
    internal void SkipTo(long revision)
    {
        lock (_gate)
        {
            Array.Clear(_ring);
            (_first, _last, _bytes) = (revision + 1, revision, 0);
        }

        Publish([]);
    }

    internal void Publish(List<AppliedCommit> commits)
    {
        lock (_gate)
        {
            foreach (var commit in commits)
            {
                Add(commit);
            }

            for (var i = _waiters.Count - 1; i >= 0; i--)
            {
                if (_waiters[i].Next <= _last && !_waiters[i].TrySkip(commits))
                {
                    _ready.Add(_waiters[i]);
                    _waiters.RemoveAt(i);
                }
            }
        }

        foreach (var waiter in _ready)
        {
            waiter.TrySetResult();
        }

        _ready.Clear();
    }

    private void Add(AppliedCommit commit)
    {
        if (_last - _first + 1 == _ring.Length)
        {
            var grown = new AppliedCommit?[_ring.Length * 2];
            for (var kept = _first; kept <= _last; kept++)
            {
                grown[kept & (grown.Length - 1)] = _ring[Slot(kept)];
            }

            _ring = grown;
        }

        _last = commit.Revision;
        _ring[Slot(_last)] = commit;
        _bytes += commit.SizeBytes;
        if (_bytes > _bytesToLookAt)
        {
            DropRead();
        }
    }

    private void DropRead()
    {
        var next = _last;
        foreach (var follower in _followers)
        {
            next = Math.Min(next, follower.Next);
        }

        while (_first < next || (_bytes > maxBytes && _first < _last))
        {
            ref var oldest = ref _ring[Slot(_first)];
            _bytes -= oldest!.SizeBytes;
            oldest = null;
            _first++;
        }

        _bytesToLookAt = Math.Min(maxBytes, Math.Max(LeastBytes, 2 * _bytes));
    }

    private int Slot(long revision) => (int)(revision & (_ring.Length - 1));

    private sealed class Waiter : TaskCompletionSource
    {
        private readonly long _next;

        public Waiter(long next) => _next = next;

        public Waiter(FeedFollower follower)
            : base(TaskCreationOptions.RunContinuationsAsynchronously) => Follower = follower;

        public FeedFollower? Follower { get; }

        /// <summary>The revision that ends the wait.</summary>
        public long Next => Follower?.Next ?? _next;

        public bool TrySkip(List<AppliedCommit> commits) => Follower is not null && Follower.TrySkip(commits);
    }
}
