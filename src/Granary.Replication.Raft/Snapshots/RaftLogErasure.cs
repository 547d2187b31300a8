using Granary.Replication.Engines;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Log;
using Granary.Storage.Replicas.Records;

namespace Granary.Replication.Raft.Snapshots;

/// <summary>Removes all entries so far from the journal and the retained files. A member that lacks one needs a snapshot.</summary>
/// <param name="options">The member's settings.</param>
/// <param name="log">Its log.</param>
/// <param name="published">Knows how far all members have the log.</param>
/// <param name="trimmer">Trims the log, flushes the replica, and writes the checkpoint.</param>
/// <param name="retention">Owns the retained files.</param>
/// <param name="areAllUp">Returns whether all other members respond.</param>
internal sealed class RaftLogErasure(
    RaftEngineOptions options, RaftLog log, PublishedIndex published, LogTrimmer trimmer, LogRetention retention, Func<bool> areAllUp)
    : ILogErasure
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);

    // How long the entries stay for a member that lags, and for one that is catching up, whose transfer would otherwise repeat.
    private static readonly TimeSpan LagTimeout = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan CatchUpTimeout = TimeSpan.FromHours(1);

    // It includes a flush of the replica.
    private static readonly TimeSpan CheckpointTimeout = TimeSpan.FromMinutes(1);

    // The journal's position and the log's last index at the start of an erasure that has not finished.
    private (long Position, RaftIndex Last)? _unfinished;

    private RaftIndex Replicated => new(published.Publication.ReplicatedIndex);

    private TimeSpan MemberTimeout =>
        retention.Entries.IsHeld(Replicated) ? CatchUpTimeout : areAllUp() ? LagTimeout : options.Times.ElectionTimeout;

    public async Task Erase(ReplicaState state, CancellationToken cancellationToken)
    {
        // Each start adds a segment, so attempts that keep failing would fill the disk.
        if (_unfinished is var (position, last))
        {
            await Finish(position, last, cancellationToken);
        }

        position = await Task.Run(log.BeginErasure, cancellationToken).WaitAsync(cancellationToken);
        last = log.LastIndex;
        _unfinished = (position, last);
        await Finish(position, last, cancellationToken);
        _unfinished = null;
    }

    private async Task Finish(long position, RaftIndex last, CancellationToken cancellationToken)
    {
        // A new leader may replace the last entries with fewer.
        bool Covers(RaftIndex index) => index >= RaftIndex.Min(last, log.LastIndex);
        await Becomes(() => Covers(Replicated), () => MemberTimeout, cancellationToken);
        trimmer.Release(last);
        if (!await Becomes(() => Covers(log.Base.Index), () => options.Times.RequestTimeout, cancellationToken))
        {
            throw new IOException(
                "The Raft log has entries that the cluster still needs. Try again when a majority of its replicas is up.");
        }

        retention.Release();
        trimmer.RequestFlush();
        if (!await Becomes(() => log.HasRecycled(position), () => CheckpointTimeout, cancellationToken))
        {
            throw new IOException("The old segments of the Raft log could not be released. Check the disk, and try again.");
        }
    }

    private async Task<bool> Becomes(Func<bool> condition, Func<TimeSpan> timeout, CancellationToken cancellationToken)
    {
        var start = options.Clock.GetTimestamp();
        while (!condition())
        {
            if (options.Clock.GetElapsedTime(start) > timeout())
            {
                return false;
            }

            await Task.Delay(PollInterval, options.Clock, cancellationToken);
        }

        return true;
    }
}
