using Google.Protobuf;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Log;
using Granary.Replication.Raft.Wire;
using Granary.Storage.Stores;

namespace Granary.Replication.Raft.Snapshots;

/// <summary>Discards from memory the entries that neither this member nor a lagging one needs, and from the journal those that the replica has flushed.</summary>
/// <remarks>
/// Entries for a lagging member stay in memory up to a limit, and then pass to the <see cref="LogRetention"/>.
/// A witness has no snapshot to offer instead, so it also keeps every entry that too few full voters have; see <see cref="WitnessLogs"/>.
/// </remarks>
internal sealed class LogTrimmer(
    RaftEngineOptions options, RaftLog log, PublishedIndex published, StoredReplica stored, LogRetention retention)
{
    // Short, so that most entries are garbage before they reach the oldest generation.
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(100);

    private readonly Signal _flushRequested = new();
    private long _bytesSinceCheckpoint;
    private bool _isFlushRequested;

    // The entries up to this index are not kept in memory for lagging members.
    private long _releasedThrough;

    // The limit, or less while the disk has little space.
    private long _currentLimit;

    // What a witness keeps by choice, as for a learner, stays well below the size at which it warns.
    private long Limit => Math.Min(options.LogBytes, options.IsWitness ? options.WitnessLogBytes / 4 : long.MaxValue);

    // A named store has a short log. Flushing a large replica that often would make RocksDB rewrite it again and again.
    private double CheckpointBytes => options.Host is not null && stored.Replica is { } replica
        ? Math.Max(Limit / 2, Math.Min(replica.Sizes.LiveBytes / 8, RaftEngineOptions.DefaultLogBytes / 2))
        : Limit / 2;

    public void RequestFlush()
    {
        Volatile.Write(ref _isFlushRequested, true);
        _flushRequested.Notify();
    }

    /// <summary>Stops keeping the entries up to an index for lagging members. They are trimmed once they are applied.</summary>
    public void Release(RaftIndex through) => Interlocked.Exchange(ref _releasedThrough, through.Value);

    public async Task Run(CancellationToken stopping)
    {
        options.Disk?.Add(retention);
        try
        {
            await TrimRepeatedly(stopping);
        }
        finally
        {
            options.Disk?.Remove(retention);
        }
    }

    private async Task TrimRepeatedly(CancellationToken stopping)
    {
        while (true)
        {
            await WaitForWork(stopping);
            await Task.Delay(Interval, CoarseClock.Instance, stopping);
            _currentLimit = retention.JournalLimit(Limit, log.SizeBytes);
            var mayRetain = log.SizeBytes > _currentLimit || !retention.Entries.IsEmpty;
            _bytesSinceCheckpoint += mayRetain ? await OnOwnThread(TrimAndRetain) : Trim(limit: long.MaxValue);
            if (Interlocked.Exchange(ref _isFlushRequested, false) || _bytesSinceCheckpoint > CheckpointBytes)
            {
                // The replica has applied everything up to this base, so the flush covers it.
                var trimmed = log.Base;
                var flush = OnOwnThread(TryFlush);
                await ReviewDuring(flush);
                if (await flush)
                {
                    _bytesSinceCheckpoint = 0;
                    await ReviewDuring(log.Checkpoint(trimmed).WaitAsync(stopping));
                }
            }
        }
    }

    // The work may be waiting for the disk space that the retained entries have.
    private async Task ReviewDuring(Task work)
    {
        while (retention.SizeBytes > 0)
        {
            await work.WaitAsync(Interval, CoarseClock.Instance).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (work.IsCompleted)
            {
                break;
            }

            ReviewRetention();
        }

        await work;
    }

    private Task WaitForWork(CancellationToken stopping)
    {
        var committed = log.NextCommit;
        var requested = _flushRequested.Next;
        var hasWork = log.Base.Index < log.CommitIndex || !retention.Entries.IsEmpty || Volatile.Read(ref _isFlushRequested)
            || _bytesSinceCheckpoint > CheckpointBytes;
        return hasWork ? Task.CompletedTask : Task.WhenAny(committed, requested).WaitAsync(stopping);
    }

    private static Task<T> OnOwnThread<T>(Func<T> work) =>
        Task.Factory.StartNew(work, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    private long TrimAndRetain()
    {
        ReviewRetention();
        return Trim(_currentLimit);
    }

    private void ReviewRetention() => retention.Review(new RaftIndex(published.Publication.ReplicatedIndex), Limit - _currentLimit);

    private long Trim(long limit)
    {
        var applied = options.IsWitness ? RecordIndex.MaxValue : stored.Applied;
        var released = new RaftIndex(Interlocked.Read(ref _releasedThrough));
        return Trim(log, published.Publication, applied, limit, options.IsWitness, retention.Add, released);
    }

    private bool TryFlush()
    {
        try
        {
            stored.Flush();
            return true;
        }
        catch (StoreFullException)
        {
            // The journal keeps the entries, and the replica reports the full disk.
            return false;
        }
    }

    /// <summary>Trims a log in memory, at most up to the applied record, and returns the bytes that it has discarded.</summary>
    /// <param name="retain">Receives each of those entries that a member lacks, with the index and the term before it.</param>
    /// <param name="released">The entries up to this index are neither kept nor retained for a member that lacks them.</param>
    internal static long Trim(
        RaftLog log, Publication publication, RecordIndex applied, long limit, bool isWitness,
        Action<RaftIndex, TermNumber, RaftEntry> retain, RaftIndex released = default)
    {
        var last = log.Base;
        var size = log.SizeBytes;
        var replicated = new RaftIndex(publication.ReplicatedIndex);

        // A leader of an earlier release publishes no secured index.
        var trimmable = isWitness ? RaftIndex.Max(replicated, new RaftIndex(publication.SecuredIndex)) : RaftIndex.MaxValue;
        var unneeded = RaftIndex.Max(replicated, RaftIndex.Min(released, trimmable));
        var through = RaftIndex.Min(size > limit ? trimmable : unneeded, log.CommitIndex);
        if (through <= last.Index)
        {
            return 0;
        }

        var summary = EntryPayload.SummaryOf(last);
        var index = last.Index;
        var term = last.Term;
        var discarded = 0L;
        while (index < through && (index < unneeded || size - discarded > limit))
        {
            if (log.Read(index + 1, index + 1, maxBytes: 0).Entries is not [var entry])
            {
                break;
            }

            var lastRecord = EntryPayload.GroupOf(entry)?.Last ?? new RecordIndex(summary.LastRecord);
            if (lastRecord > applied)
            {
                break;
            }

            if (index >= unneeded)
            {
                retain(index, term, entry);
            }

            term = entry.Term;
            summary.LastRecord = lastRecord.Value;
            summary.Cluster = EntryPayload.StateOf(entry) ?? summary.Cluster;
            discarded += entry.SizeBytes;
            index++;
        }

        log.Trim(index, summary.ToByteArray());
        return discarded;
    }
}
