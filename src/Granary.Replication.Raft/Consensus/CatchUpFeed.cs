using System.Diagnostics;
using Granary.Replication.Raft.Log;

namespace Granary.Replication.Raft.Consensus;

/// <summary>Brings one member up to the leader's base: with retained entries if they reach its log, and otherwise by a snapshot.</summary>
/// <remarks>
/// The base moves while the member fetches a snapshot, and would soon pass it. So the feed keeps offering the base that it offered first,
/// and then continues with the entries that have been retained since. One thread uses it at a time.
/// </remarks>
internal sealed class CatchUpFeed(RaftLog log, RaftOptions options, TermNumber term)
{
    // The last entry that the member has acknowledged; null while that is unknown, so that nothing is read for a member that is down.
    private RaftIndex? _match;
    private SnapshotMetadata? _offered;

    public TermNumber Term => term;

    /// <summary>Whether the last call has sent entries, and the member has accepted them.</summary>
    public bool HasAdvanced { get; private set; }

    /// <summary>Sends requests for about half a heartbeat interval at most. It is accepted once the member has the base.</summary>
    /// <exception cref="Exception">The member is unavailable.</exception>
    public async Task<RaftResponse> Send(SnapshotMetadata current, Func<RaftRequest, Task<RaftResponse>> send)
    {
        var start = Stopwatch.GetTimestamp();
        HasAdvanced = false;
        while (true)
        {
            var response = await Step(current, send);
            log.Retained?.Hold(log.CommitIndex);
            if (_match >= current.Index)
            {
                _match = null;
                return response;
            }

            if (!response.IsAccepted || (HasAdvanced && Stopwatch.GetElapsedTime(start) > options.Times.HeartbeatInterval / 2))
            {
                return response with { IsAccepted = false };
            }
        }
    }

    // It leaves the match unknown, unless its last request is accepted.
    private async Task<RaftResponse> Step(SnapshotMetadata current, Func<RaftRequest, Task<RaftResponse>> send)
    {
        var match = _match;
        _match = null;
        if (_offered is not null)
        {
            return await Offer(log.Retained?.ContinuesAfter(_offered.Index) is true ? _offered : current, send);
        }

        if (match is not { } previous)
        {
            return await FindMatch(current, send);
        }

        if (await Read(previous, options.MaxBatchBytes) is not var (previousTerm, entries))
        {
            return await Offer(current, send);
        }

        var response = await Append(previous, previousTerm, entries, send);
        HasAdvanced |= response.IsAccepted;
        return response;
    }

    private async Task<RaftResponse> FindMatch(SnapshotMetadata current, Func<RaftRequest, Task<RaftResponse>> send)
    {
        var index = current.Index;
        var response = await Append(index, current.Term, [], send);
        while (!response.IsAccepted && response.Term <= term)
        {
            index = RaftIndex.Min(index - 1, response.LastPossibleMatch);
            if (await Read(index, maxBytes: 0) is not var (previousTerm, _))
            {
                return await Offer(current, send);
            }

            response = await Append(index, previousTerm, [], send);
        }

        return response;
    }

    private async Task<RaftResponse> Append(
        RaftIndex previous, TermNumber previousTerm, List<RaftEntry> entries, Func<RaftRequest, Task<RaftResponse>> send)
    {
        var last = previous + entries.Count;
        var response = await send(new RaftRequest.Append(options.MemberId, term, previous, previousTerm, entries, last));
        _match = response.IsAccepted ? last : (RaftIndex?)null;
        return response;
    }

    private async Task<RaftResponse> Offer(SnapshotMetadata snapshot, Func<RaftRequest, Task<RaftResponse>> send)
    {
        _offered = snapshot;
        var response = await send(new RaftRequest.Snapshot(options.MemberId, term, snapshot));
        if (response.IsAccepted)
        {
            _offered = null;
            _match = snapshot.Index;
        }

        return response;
    }

    private async Task<(TermNumber, List<RaftEntry>)?> Read(RaftIndex previous, long maxBytes) =>
        log.Retained is { } retained && retained.ContinuesAfter(previous)
            ? await Task.Factory.StartNew(
                () => retained.Read(previous, maxBytes), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default)
            : null;
}
