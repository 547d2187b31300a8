using Granary.Replication.Engines;

namespace Granary.Replication.Raft.Transport;

/// <summary>Sends requests to one member, with timeouts.</summary>
/// <remarks>
/// The library waits for every member in an election, and in a round of heartbeats that commits nothing. So votes have a short timeout, and a member that has
/// timed out fails immediately until a ping in the background succeeds.
/// </remarks>
internal sealed class PeerLink(IRaftTransport transport, ulong self, ulong member, ClusterTimes times)
{
    // The vote timeout is a fraction of the election timeout. It grows after each timeout, so that a voter with a slow disk is eventually heard.
    private const double MinVoteTimeout = 0.2;
    private const double MaxVoteTimeout = 0.8;

    private double _voteTimeout = MinVoteTimeout;
    private volatile bool _isSilent;
    private bool _isPinging;

    /// <exception cref="Exception">The member is unavailable.</exception>
    public async Task<RaftResponse> Send(RaftRequest request, CancellationToken cancellationToken)
    {
        if (_isSilent)
        {
            StartPing();
            throw new TimeoutException("The member has not responded since an earlier request timed out.");
        }

        var isVote = request is RaftRequest.Vote or RaftRequest.PreVote;
        try
        {
            var response = await Send(request, times.LeaseTime * (isVote ? _voteTimeout : 1), cancellationToken);
            _voteTimeout = request is RaftRequest.Append ? MinVoteTimeout : _voteTimeout;
            return response;
        }
        catch (TimeoutException)
        {
            _voteTimeout = isVote ? Math.Min(2 * _voteTimeout, MaxVoteTimeout) : _voteTimeout;
            _isSilent = true;
            StartPing();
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

    private void StartPing()
    {
        if (!Interlocked.Exchange(ref _isPinging, true))
        {
            // Not awaited: it ends within its timeout, and cannot fail.
            _ = Ping();
        }
    }

    private async Task Ping()
    {
        var ping = Send(new RaftRequest.Ping(self), times.LeaseTime, CancellationToken.None);
        await ((Task)ping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _isSilent = !ping.IsCompletedSuccessfully;
        Volatile.Write(ref _isPinging, false);
    }
}
