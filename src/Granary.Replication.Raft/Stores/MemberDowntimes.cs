namespace Granary.Replication.Raft.Stores;

/// <summary>Measures for how long members have not reported. It is thread-safe.</summary>
/// <remarks>
/// Every member measures, so a change of the leader does not restart the repair's delay. Time in which this member was paused or had no
/// leader does not count, because the silence may then have been its own fault.
/// </remarks>
internal sealed class MemberDowntimes(TimeProvider clock)
{
    // Longer than the time between two regular surveys.
    private static readonly TimeSpan MaxGap = TimeSpan.FromSeconds(15);

    private readonly Lock _gate = new();
    private Dictionary<ulong, TimeSpan> _downtimes = [];
    private long _recordedAt;

    /// <summary>Records a survey, and returns the downtimes of the members that have not responded to it.</summary>
    public IReadOnlyDictionary<ulong, TimeSpan> Record(IEnumerable<ulong> silent, bool hasLeader)
    {
        lock (_gate)
        {
            var gap = clock.GetElapsedTime(_recordedAt);
            var counted = hasLeader && gap <= MaxGap ? gap : TimeSpan.Zero;
            _recordedAt = clock.GetTimestamp();
            _downtimes = silent.ToDictionary(static id => id, id => _downtimes.TryGetValue(id, out var time) ? time + counted : default);
            return _downtimes;
        }
    }
}
