using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Stores;

/// <summary>Measures the repair's delay for each silent member, and for each joining replica that has failed. It is thread-safe.</summary>
/// <remarks>
/// Every member measures, so a change of the leader does not restart the delay. Time in which this member was paused or had no leader does
/// not count, because the silence may then have been its own fault. Neither does time in which repair was stopped.
/// </remarks>
internal sealed class FailureClocks(TimeProvider clock)
{
    // Longer than the time between two regular surveys.
    private static readonly TimeSpan MaxGap = TimeSpan.FromSeconds(15);

    private readonly Lock _gate = new();
    private Dictionary<ulong, Failure> _failures = [];
    private long _recordedAt;

    /// <summary>Records a survey, and returns the counted times by the IDs of members and replicas.</summary>
    public Dictionary<ulong, TimeSpan> Record(ClusterState state, MemberObservations observed, bool hasLeader)
    {
        var silent = state.Members.Where(row => row.Hosting is not null && !observed.IsUp(row.Id)).Select(static row => row.Id);
        var joining = state.LiveStores().SelectMany(static store => store.Replicas).Where(static one => one.Phase == ReplicaPhase.Joining);
        var isCounted = hasLeader && RepairPlanner.WhyStopped(state, observed) is null;
        lock (_gate)
        {
            var gap = clock.GetElapsedTime(_recordedAt);
            var added = isCounted && gap <= MaxGap ? gap : TimeSpan.Zero;
            _recordedAt = clock.GetTimestamp();
            var ended = _failures.Where(one => observed.IsUp(one.Key)).Select(static one => one.Value).ToList();
            Dictionary<ulong, Failure> next = [];
            foreach (var member in silent)
            {
                // Members that failed together are likely to return together, so the first one's return restarts the others' delay.
                var failure = Continue(member, added);
                var isEnding = ended.Exists(other => clock.GetElapsedTime(other.StartedAt, failure.StartedAt).Duration() <= MaxGap);
                next[member] = isEnding ? failure with { Counted = TimeSpan.Zero } : failure;
            }

            // A replica that fails in each attempt seems healthy in between. So its silences add up, and after an error all time counts.
            foreach (var replica in joining.Where(replica => _failures.ContainsKey(replica.Id) || !observed.IsReliable(replica)))
            {
                var hasError = _failures.GetValueOrDefault(replica.Id).HasError || observed.ReportOf(replica) is { Error.Length: > 0 };
                var isFailing = hasError || !observed.IsReliable(replica);
                next[replica.Id] = Continue(replica.Id, isFailing ? added : TimeSpan.Zero) with { HasError = hasError };
            }

            _failures = next;
            return next.ToDictionary(static one => one.Key, static one => one.Value.Counted);
        }
    }

    private Failure Continue(ulong id, TimeSpan added) =>
        _failures.TryGetValue(id, out var failure) ? failure with { Counted = failure.Counted + added } : new(_recordedAt, TimeSpan.Zero);

    private readonly record struct Failure(long StartedAt, TimeSpan Counted, bool HasError = false);
}
