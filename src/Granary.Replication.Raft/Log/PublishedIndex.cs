using Google.Protobuf;
using Granary.Replication.Raft.Wire;
using Granary.Storage.Replicas.Feed;

namespace Granary.Replication.Raft.Log;

/// <summary>The entries that the current leader, which may be this member, has published. It is thread-safe.</summary>
/// <remarks>
/// A follower applies an entry only after the leader has, although it may know earlier that the entry is committed. Otherwise a read at the
/// leader, which waits for nothing, could return an older state than an earlier read at the follower.
/// </remarks>
internal sealed class PublishedIndex(RaftLog log)
{
    private readonly Lock _gate = new();
    private readonly Signal _published = new();
    private readonly Signal _arrived = new();
    private volatile Publication _publication = new() { Last = new Position() };

    /// <summary>The latest publication. It must not be modified.</summary>
    public Publication Publication => _publication;

    /// <summary>The last entry that may be applied here.</summary>
    public RaftIndex ApplicableIndex => RaftIndex.Min(new RaftIndex(_publication.Last.Index), log.CommitIndex);

    /// <summary>Completes when a later entry is published.</summary>
    public Task NextPublication => _published.Next;

    /// <summary>The trace contexts that accompany publications; null until the replica is open, and on a witness.</summary>
    public RecentSpans? Spans { get; set; }

    public ByteString EncodedSpans => Spans?.Encoded is [_, ..] spans ? UnsafeByteOperations.UnsafeWrap(spans) : ByteString.Empty;

    /// <summary>Publishes the entries up to an index, as their leader.</summary>
    public void Publish(RaftIndex index, TermNumber term) => Advance(new Position { Index = index.Value, Term = term.Value }, 0, 0);

    /// <summary>Publishes, as the leader, how far all members have the log, and how far enough full voters have it.</summary>
    public void PublishProgress(RaftIndex replicated, RaftIndex secured) => Advance(_publication.Last, replicated.Value, secured.Value);

    /// <summary>Adopts what the leader has published.</summary>
    public void Learn(Publication received) => Advance(received.Last, received.ReplicatedIndex, received.SecuredIndex);

    /// <summary>Commits the published entries that this log has, and wakes the thread that applies them.</summary>
    public async Task Deliver(CancellationToken cancellationToken)
    {
        // A leader publishes only entries of its own term.
        var last = _publication.Last;
        var term = new TermNumber(last.Term);
        await log.LearnCommit((new RaftIndex(last.Index), term), term, cancellationToken);
        Wake();
    }

    public void Wake() => _arrived.Notify();

    /// <summary>Blocks until there may be something to apply. Only one thread may wait.</summary>
    public void Wait(TimeSpan timeout, CancellationToken cancellationToken) => _arrived.Wait(timeout, cancellationToken);

    // All indexes only increase.
    private void Advance(Position last, long replicated, long secured)
    {
        lock (_gate)
        {
            var isLater = last.Index > _publication.Last.Index;
            if (!isLater && replicated <= _publication.ReplicatedIndex && secured <= _publication.SecuredIndex)
            {
                return;
            }

            _publication = new Publication
            {
                Last = isLater ? last : _publication.Last,
                ReplicatedIndex = Math.Max(replicated, _publication.ReplicatedIndex),
                SecuredIndex = Math.Max(secured, _publication.SecuredIndex),
            };
        }

        _published.Notify();
    }
}
