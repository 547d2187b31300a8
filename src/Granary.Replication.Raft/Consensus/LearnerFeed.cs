using Granary.Replication.Raft.Log;

namespace Granary.Replication.Raft.Consensus;

/// <summary>Sends the leader's log to a member that is not a voter, which the library does not do. It sends only committed entries, so it affects no commit.</summary>
public sealed class LearnerFeed
{
    private readonly PeerLink _link;
    private readonly RaftLog _log;
    private readonly RaftOptions _options;
    private readonly TermNumber _term;
    private readonly CatchUpFeed _catchUp;
    private RaftIndex _next;

    internal LearnerFeed(PeerLink link, RaftLog log, RaftOptions options, TermNumber term)
    {
        _link = link;
        _log = log;
        _options = options;
        _term = term;
        _catchUp = new CatchUpFeed(log, options, term);
        _next = log.CommitIndex + 1;
    }

    /// <summary>Sends the next entries, the base or a heartbeat.</summary>
    /// <returns>Whether the member still lacks entries that were committed before this call.</returns>
    /// <exception cref="Exception">The member is unavailable.</exception>
    public async Task<bool> Send(CancellationToken cancellationToken)
    {
        var commit = _log.CommitIndex;
        var previousTerm = _log.TermAt(_next - 1);
        var slice = _log.Read(_next, commit, _options.MaxBatchBytes);
        if (slice.Snapshot is { } snapshot)
        {
            var isInstalled = (await _catchUp.Send(snapshot, request => _link.Send(request, cancellationToken))).IsAccepted;
            _next = isInstalled ? snapshot.Index + 1 : _next;
            return isInstalled || _catchUp.HasAdvanced;
        }

        var response = await _link.Send(new RaftRequest.Append(_options.MemberId, _term, _next - 1, previousTerm!.Value, slice.Entries, commit), cancellationToken);
        if (response.Term > _term)
        {
            return false;
        }

        _next = response.IsAccepted ? _next + slice.Entries.Count : RaftIndex.Min(_next - 1, response.LastPossibleMatch + 1);
        return _next <= commit;
    }
}
