using System.Diagnostics;
using Granary.Replication.Raft.Log;

namespace Granary.Replication.Raft.Consensus.DotNext;

/// <summary>Sends new entries to one voter while earlier requests are still in flight. It is thread-safe.</summary>
/// <remarks>After a failed or rejected request it sends nothing, until a round of the library has reached the voter.</remarks>
internal sealed class AppendWindow(ulong member, PeerLink link, RaftLog log, MemberProgress progress, RaftOptions options)
{
    private const int MinRequests = 2;

    // Two round trips of requests at the pipeline's highest rate.
    private const int MaxRequests = 24;

    // A request's timeout allows only for its own size, so no request follows more bytes than this on the connection.
    private const long MaxBytesAhead = 1 << 20;

    // A response that takes this many round trips has waited for the voter's disk, so fewer and larger requests serve that voter better.
    private const double CongestedRoundTrips = 2;

    private readonly Lock _gate = new();
    private volatile Task _latest = Task.CompletedTask;
    private TermNumber _term;

    // The last entry that was sent; 0 while it is unknown what the voter has.
    private RaftIndex _sent;
    private int _requests;
    private long _bytes;
    private int _limit = MaxRequests;

    /// <summary>Returns an empty request that follows the sent entries, if they include those of a round's request.</summary>
    public async ValueTask<RaftRequest.Append?> WithoutSentEntries(RaftRequest.Append round, CancellationToken token)
    {
        if (Volatile.Read(ref _bytes) > MaxBytesAhead)
        {
            await _latest.WaitAsync(token);
        }

        lock (_gate)
        {
            var follows = _bytes <= MaxBytesAhead;
            var last = follows ? _sent : RaftIndex.Min(_sent, progress.MatchOf(member, _term));
            var isSent = round.Entries.Count > 0 && _term == round.Term && last >= round.PreviousIndex + round.Entries.Count;
            return isSent && log.TermAt(last) is { } term
                ? round with { PreviousIndex = last, PreviousTerm = term, Entries = [], IsPipelined = follows && _requests > 0 }
                : null;
        }
    }

    /// <summary>Records the index up to which the voter has accepted the log in a round; 0 if it has rejected the round.</summary>
    public void OnRound(TermNumber term, RaftIndex index)
    {
        lock (_gate)
        {
            if (term > _term || (term == _term && (index > _sent || index == 0)))
            {
                _term = term;
                _sent = index;
            }
        }
    }

    /// <summary>Sends the entries that the voter lacks, as far as the window allows. Each response makes space for the rest.</summary>
    public void Send(TermNumber term, Func<Task> onAccepted, CancellationToken termEnded)
    {
        lock (_gate)
        {
            while (_term == term && _sent > 0 && _requests < _limit && _bytes <= MaxBytesAhead
                && log.TermAt(_sent) is { } previousTerm
                && log.Read(_sent + 1, RaftIndex.MaxValue, options.MaxBatchBytes).Entries is [_, ..] entries)
            {
                var end = _sent + entries.Count;
                var request = new RaftRequest.Append(
                    options.MemberId, term, _sent, previousTerm, entries, RaftIndex.Min(log.CommitIndex, end))
                {
                    IsPipelined = true,
                };

                // Checked after the reads, because the token is canceled before the log accepts the entries of a later leader.
                if (termEnded.IsCancellationRequested)
                {
                    return;
                }

                _sent = end;
                _requests = _requests + 1;
                _bytes = _bytes + request.PayloadBytes;
                _latest = Exchange(request, onAccepted, termEnded);
            }
        }
    }

    private async Task Exchange(RaftRequest.Append request, Func<Task> onAccepted, CancellationToken termEnded)
    {
        var start = Stopwatch.GetTimestamp();
        var response = link.Send(request, termEnded);
        await ((Task)response).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        var isAccepted = response.IsCompletedSuccessfully && (await response).IsAccepted;
        var isCongested = Stopwatch.GetElapsedTime(start) > CongestedRoundTrips * progress.RoundTripOf(member);
        lock (_gate)
        {
            _requests = _requests - 1;
            _bytes = _bytes - request.PayloadBytes;
            _limit = Math.Clamp(_limit + (isCongested ? -1 : 1), MinRequests, MaxRequests);
            _sent = isAccepted || _term != request.Term ? _sent : 0;
        }

        if (isAccepted)
        {
            Send(request.Term, onAccepted, termEnded);

            // Not awaited, so that the rounds do not wait for this member's disk. It fails only if the term or the log has.
            _ = onAccepted();
        }
    }
}
