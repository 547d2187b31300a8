using Granary.Replication.Raft.Log;

namespace Granary.Replication.Raft.Consensus;

/// <summary>Confirms a term without a clock, by asking the voters for their own terms. One check runs at a time.</summary>
/// <remarks>
/// A later leader needs the votes of a majority, and a voter adopts the later term before it votes. So if a majority is still in this term
/// after a read has arrived, no later leader existed when it did. The voters of the first such leader would differ from these by one change
/// at most, so the majorities overlap. Unlike a round of replication, a ping waits for no disk and for no large entry.
/// </remarks>
internal sealed class QuorumCheck(RaftLog log, RaftOptions options, TermNumber term, Func<ulong, PeerLink> newLink)
{
    private readonly Dictionary<ulong, PeerLink> _links = [];

    // At most one for each voter, so that a slow one collects no queue. A ping of an earlier check confirms nothing.
    private readonly Dictionary<ulong, Task<bool>> _pings = [];

    public async Task<bool> Run(CancellationToken cancellationToken)
    {
        var voters = log.Voters.Ids;
        var missing = voters.Where(id => id != options.MemberId).ToList();
        var asked = new HashSet<ulong>();
        while (2 * missing.Count >= voters.Count)
        {
            foreach (var id in missing.Where(id => !_pings.ContainsKey(id)))
            {
                _pings[id] = Ping(id);
                asked.Add(id);
            }

            await Task.WhenAny(missing.Select(id => _pings[id])).WaitAsync(cancellationToken);
            foreach (var id in missing.FindAll(id => _pings[id].IsCompleted))
            {
                if (_pings.Remove(id, out var ping) && asked.Contains(id) && await ping)
                {
                    missing.Remove(id);
                }
            }
        }

        return log.Term == term;
    }

    private async Task<bool> Ping(ulong id)
    {
        var link = _links.GetValueOrDefault(id) ?? (_links[id] = newLink(id));
        var ping = link.Send(new RaftRequest.Ping(options.MemberId), CancellationToken.None);
        await ((Task)ping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (ping.IsCompletedSuccessfully && (await ping).Term <= term)
        {
            return true;
        }

        await Task.Delay(options.Times.HeartbeatInterval / 4);
        return false;
    }
}
