using Granary.Replication.Raft.Consensus;
using Granary.Replication.Raft.Log;
using Granary.Replication.Raft.Network;
using Granary.Replication.Raft.Wire;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Raft.Cluster;

/// <summary>
/// Transfers leadership if this leader's disk is persistently much slower than those of a majority. Each commit waits for the leader's
/// disk, but not for a slow follower's.
/// </summary>
internal sealed partial class SlowDiskTransfer(
    RaftOptions options, RaftLog log, ClusterView view, RaftLeader raftLeader, PeerClient client, ILogger logger)
{
    // The margin keeps members with similar disks from passing leadership back and forth.
    private const int MinRatio = 4;

    public static bool IsMuchFaster(MemberStatus other, TimeSpan ownFlush) =>
        other.FlushMicroseconds > 0 && other.FlushMicroseconds < ownFlush.TotalMicroseconds / MinRatio;

    public async Task Run(CancellationToken stopping)
    {
        using var timer = new PeriodicTimer(options.Times.ElectionTimeout / 2, CoarseClock.Instance);
        while (await timer.WaitForNextTickAsync(stopping))
        {
            if (raftLeader.Won is { PreferredSuccessor.IsCompleted: false } won
                && log.Flushes.FastestIfSlowFor(options.Times.ElectionTimeout) is { } own)
            {
                await Compare(won, own, stopping);
            }
        }
    }

    [LoggerMessage(33, LogLevel.Warning, "The disk is too slow for a leader: a flush takes {Own:0} ms, {Other:0.#} ms on member {Id:x}.")]
    private static partial void LogSlow(ILogger logger, double own, double other, ulong id);

    private async Task Compare(WonTerm won, TimeSpan own, CancellationToken stopping)
    {
        var voters = log.Voters.Ids;
        var others = await Task.WhenAll(voters
            .Where(id => id != options.MemberId && view.Known.Find(id) is { IsLeaving: false } && won.Term.IsCaughtUp(id))
            .Select(async id => (Id: id, Status: await client.StatusOf(id, stopping) ?? new())));
        var faster = others
            .Where(other => IsMuchFaster(other.Status, own))
            .OrderBy(static other => other.Status.FlushMicroseconds)
            .ToList();
        if (faster.Count > voters.Count / 2 && faster.Find(static other => other.Status.IsReady) is { Id: not 0 } best)
        {
            LogSlow(logger, own.TotalMilliseconds, best.Status.FlushMicroseconds / 1000.0, best.Id);
            won.Prefer(best.Id);
        }
    }
}
