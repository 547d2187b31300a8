using Granary.Platform;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Stores;

/// <summary>Asks for a store's leadership if the catalog prefers this replica's host, and again after a fault has taken it away.</summary>
/// <remarks>
/// Each leader change restarts the TTLs of leases, so the backoff doubles while this replica keeps losing its terms. If an operator or a
/// full disk ends its term, it does not ask until it is opened again or the stores are rebalanced.
/// </remarks>
internal sealed class LeaderPreference(ulong host, RaftEngine engine)
{
    private const int FirstBackoffInElectionTimeouts = 10;

    private static readonly TimeSpan StableTerm = TimeSpan.FromHours(1);
    private static readonly TimeSpan LongestBackoff = TimeSpan.FromDays(1);

    private readonly RaftMember _member = engine.Member;

    // Its result is the number of terms that were lost in a row.
    private TaskCompletionSource<int> _due = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // A term that is already counted, or that ended before the epoch.
    private WonTerm? _ignoredTerm;
    private long? _epoch;
    private bool _hasLed;
    private int _losses;

    /// <summary>Completes when it is time to ask again.</summary>
    public Task Due => _due.Task;

    /// <summary>Returns true if there is nothing to do until the row changes or <see cref="Due"/> completes.</summary>
    public async Task<bool> Step(StoreRow store, CancellationToken cancellationToken)
    {
        if (_epoch != store.LeaderEpoch)
        {
            _epoch = store.LeaderEpoch;
            _ignoredTerm = _member.RaftLeader.LastWon is { Term.TermEnded.IsCancellationRequested: true } ended ? ended : null;
            AskAgain(losses: 0);
        }
        else if (Due.IsCompleted)
        {
            AskAgain(await _due.Task);
        }

        if (_hasLed || store.LeaderHost != host || store.Find(_member.Id) is not { Phase: ReplicaPhase.Serving })
        {
            return true;
        }

        // A term may have started and ended since the last step.
        if (_member.RaftLeader.LastWon is { } won && won != _ignoredTerm)
        {
            _ignoredTerm = won;
            _hasLed = true;

            // Not awaited: it cannot fail, and ends with the engine.
            _ = AwaitLoss(won, _losses, _due);
            return true;
        }

        var canLead = store.IsReady && engine.HasLeader && _member.RaftLeader.IsReady;
        if (canLead && _member.Contact.Leader is { HasResigned: false } leader && !await IsDiskTooSlow(leader.MemberId, cancellationToken))
        {
            var request = new PeerRequest { TakeOver = new Empty() };
            await _member.Client.TryCall(leader.MemberId, request, _member.Options.Times.ElectionTimeout, cancellationToken);
        }

        return false;
    }

    private void AskAgain(int losses)
    {
        _losses = losses;
        _hasLed = false;
        _due = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }

    private async Task<bool> IsDiskTooSlow(ulong leader, CancellationToken cancellationToken) =>
        _losses > 0
        && _member.Log.Flushes.FastestIfSlowFor(TimeSpan.Zero) is { } own
        && (await _member.Client.StatusOf(leader, cancellationToken) is not { } status || SlowDiskTransfer.IsMuchFaster(status, own));

    private async Task AwaitLoss(WonTerm won, int earlierLosses, TaskCompletionSource<int> due)
    {
        await Task.Delay(Timeout.Infinite, won.Term.TermEnded).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (won.IsTransferredOnRequest)
        {
            return;
        }

        var losses = won.Age > StableTerm ? 1 : earlierLosses + 1;
        var backoff = new Backoff(FirstBackoffInElectionTimeouts * _member.Options.Times.ElectionTimeout, LongestBackoff);
        await Task.Delay(backoff.After(losses), _member.Lifetime.Ended).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        due.SetResult(losses);
    }
}
