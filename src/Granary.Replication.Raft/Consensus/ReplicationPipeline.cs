using Granary.Mvcc.Errors;
using Granary.Replication.Raft.Consensus.DotNext;
using Granary.Replication.Raft.Log;

namespace Granary.Replication.Raft.Consensus;

/// <summary>Replicates and commits the entries of one term without waiting for the library's rounds, which never overlap.</summary>
/// <remarks>
/// The rounds continue while an entry is uncommitted. They repair what the pipeline does not handle: a failed or rejected request, a voter
/// that lags, and a voter change.
/// </remarks>
internal sealed class ReplicationPipeline(
    LibraryCluster cluster, RaftLog log, RaftOptions options, TermNumber term, CancellationToken termEnded)
{
    // Each entry costs a flush on every member, so more entries per round trip would gain little.
    private const int EntriesPerRoundTrip = 12;
    private const int MinEntriesPerRoundTrip = 3;
    private static readonly TimeSpan MinInterval = TimeSpan.FromMilliseconds(1);

    private long _intervalTicks;
    private bool _isForcingRounds;

    /// <inheritdoc cref="RaftTerm.PipelineInterval"/>
    public TimeSpan? Interval => Interlocked.Read(ref _intervalTicks) is > 0 and var ticks ? TimeSpan.FromTicks(ticks) : null;

    /// <summary>Derives the interval from the round trip to the nearest majority, and from the time of a flush.</summary>
    public void UpdateInterval()
    {
        var voters = log.Voters.Ids;
        var roundTrip = voters.Select(id => id == options.MemberId ? TimeSpan.Zero : cluster.Progress.RoundTripOf(id))
            .OfType<TimeSpan>().Order().ElementAtOrDefault(voters.Count / 2);
        var interval = new[] { roundTrip / EntriesPerRoundTrip, MinInterval, log.Flushes.Median }.Max();
        Interlocked.Exchange(ref _intervalTicks, roundTrip >= MinEntriesPerRoundTrip * interval ? interval.Ticks : 0);
    }

    /// <inheritdoc cref="RaftTerm.ProposePipelined"/>
    public async Task<RaftIndex> Propose(IEnumerable<byte[]> payloads, CancellationToken cancellationToken)
    {
        RaftIndex index = 0;
        foreach (var payload in payloads)
        {
            cancellationToken.ThrowIfCancellationRequested();
            index = TryAppend(payload)
                ?? throw new EtcdException(index == 0 ? EtcdError.LeaderChanged : EtcdError.Timeout, outcomeUnknown: index != 0);
        }

        var committed = log.WaitForCommit(index, termEnded);
        foreach (var peer in cluster.Members)
        {
            peer.Window?.Send(term, CommitAcknowledged, termEnded);
        }

        // Not awaited: it ends with the term at the latest.
        _ = ForceRounds();
        try
        {
            await committed.WaitAsync(cancellationToken);
            return index;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new EtcdException(EtcdError.Timeout, outcomeUnknown: true);
        }
    }

    // Returns null if the term is over.
    private RaftIndex? TryAppend(byte[] payload)
    {
        try
        {
            return termEnded.IsCancellationRequested ? null : log.TryPropose(new RaftEntry(term, EntryKind.Data, payload));
        }
        catch (ObjectDisposedException)
        {
            // The member has stopped since the check.
            return null;
        }
    }

    // Every uncommitted entry is of this term, because the term's first entry was committed before it began.
    private async Task CommitAcknowledged()
    {
        var voters = log.Voters;
        var index = voters.Ids.Select(id => id == options.MemberId ? log.LastIndex : cluster.Progress.MatchOf(id, term))
            .OrderDescending().ElementAt(voters.Ids.Count / 2);

        // A voter change that is appended after this check has a higher index.
        if (index > log.CommitIndex && log.PendingVoterChange == 0 && ReferenceEquals(voters, log.Voters))
        {
            await log.Commit(index, termEnded);
        }
    }

    private async Task ForceRounds()
    {
        try
        {
            while (log.CommitIndex < log.LastIndex && !Interlocked.Exchange(ref _isForcingRounds, true))
            {
                await cluster.ForceReplicationAsync(termEnded);
                Interlocked.Exchange(ref _isForcingRounds, false);
            }
        }
        catch (Exception exception) when (exception is OperationCanceledException || LibraryCluster.IsEndOfTerm(exception))
        {
            // The term is over.
        }
    }
}
