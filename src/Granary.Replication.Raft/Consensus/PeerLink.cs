using System.Diagnostics;
using Granary.Replication.Engines;
using Granary.Replication.Roles;

namespace Granary.Replication.Raft.Consensus;

/// <summary>Sends requests to one member, with timeouts.</summary>
/// <remarks>
/// The library waits for every member in an election, and in a round of heartbeats that commits nothing. So votes have a short timeout, and a member that has
/// just failed fails immediately until a ping in the background succeeds.
/// </remarks>
internal sealed class PeerLink(IRaftTransport transport, ulong self, ulong member, ClusterTimes times, MemberProgress progress)
{
    // The vote timeout is a fraction of the election timeout. It grows after each timeout, so that a voter with a slow disk is eventually heard.
    private const double MinVoteTimeout = 0.2;
    private const double MaxVoteTimeout = 0.8;

    // Entries extend the timeout by their transfer time at an assumed rate. It falls after each timeout, so that a member on a slow link catches up.
    private const double MaxBytesPerSecond = 8 << 20;
    private const double MinBytesPerSecond = 64 << 10;

    private readonly LastSeen _failed = new();
    private double _voteTimeout = MinVoteTimeout;
    private double _bytesPerSecond = MaxBytesPerSecond;
    private volatile bool _isSilent;
    private bool _isPinging;

    /// <summary>Lets the next request through even if an earlier one has just failed.</summary>
    public void ForgetFailure() => _isSilent = false;

    /// <exception cref="Exception">The member is unavailable.</exception>
    public async Task<RaftResponse> Send(RaftRequest request, CancellationToken cancellationToken)
    {
        // An old failure says nothing about a member that has not been needed since.
        if (_isSilent && (Volatile.Read(ref _isPinging) || _failed.IsWithin(times.ElectionTimeout / 2)))
        {
            StartPing();
            throw new TimeoutException("The member has not responded since an earlier request failed.");
        }

        var isVote = request is RaftRequest.Vote or RaftRequest.PreVote;
        var bytes = (request as RaftRequest.Append)?.PayloadBytes ?? 0;
        var electionTimeouts = request switch
        {
            _ when isVote => _voteTimeout,
            RaftRequest.Resigned => MinVoteTimeout,
            _ => 1,
        };
        var timeout = (times.ElectionTimeout * electionTimeouts) + TimeSpan.FromSeconds(bytes / _bytesPerSecond);
        try
        {
            var start = Stopwatch.GetTimestamp();
            var response = await Send(request, timeout, cancellationToken);
            _voteTimeout = request is RaftRequest.Append ? MinVoteTimeout : _voteTimeout;

            // An empty request also probes a member that lags, between the batches that have timed out.
            _bytesPerSecond = bytes is > 0 and < (long)MinBytesPerSecond && response.IsAccepted ? MaxBytesPerSecond : _bytesPerSecond;
            _isSilent = false;
            progress.Record(member, request, response, Stopwatch.GetElapsedTime(start));
            return response;
        }
        catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
        {
            _voteTimeout = isVote && exception is TimeoutException ? Math.Min(2 * _voteTimeout, MaxVoteTimeout) : _voteTimeout;
            _bytesPerSecond = bytes > 0 && exception is TimeoutException ? Math.Max(_bytesPerSecond / 4, MinBytesPerSecond) : _bytesPerSecond;
            _isSilent = true;
            progress.RecordFailure(member);
            StartPing();
            _failed.Mark();
            throw;
        }
    }

    private async Task<RaftResponse> Send(RaftRequest request, TimeSpan timeout, CancellationToken cancellationToken)
    {
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(timeout);
        try
        {
            return await transport.Send(member, request, deadline.Token).WaitAsync(deadline.Token);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new TimeoutException($"The member did not respond within {timeout.TotalMilliseconds:0} ms.");
        }
    }

    // A refused connection fails at once, so the pings are paced.
    private void StartPing()
    {
        if (!_failed.IsWithin(times.HeartbeatInterval / 2) && !Interlocked.Exchange(ref _isPinging, true))
        {
            // Not awaited: it ends within its timeout, and cannot fail.
            _ = Ping();
        }
    }

    private async Task Ping()
    {
        var ping = Send(new RaftRequest.Ping(self), times.ElectionTimeout, CancellationToken.None);
        await ((Task)ping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (ping.IsCompletedSuccessfully)
        {
            _isSilent = false;
        }
        else
        {
            _failed.Mark();
        }

        Volatile.Write(ref _isPinging, false);
    }
}
