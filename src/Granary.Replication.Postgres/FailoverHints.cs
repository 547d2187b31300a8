using Granary.Replication.Engines;
using Granary.Replication.Roles;

namespace Granary.Replication.Postgres;

/// <summary>What a follower's calls to its leader suggest about a coming leader change. It is thread-safe.</summary>
/// <remarks>
/// A hint lasts for one election timeout after the leader's last response. So a follower that stays cut off neither keeps polling the
/// database quickly, nor deposes a leader whose heartbeat is late.
/// </remarks>
public sealed class FailoverHints(ClusterTimes times)
{
    private readonly LastSeen _served = new();
    private readonly Signal _failed = new();
    private volatile bool _hasFailed;
    private volatile Leader? _unreachable;

    /// <summary>Whether the leader has just stopped serving records.</summary>
    internal bool ExpectsChange => _hasFailed && _served.IsWithin(times.ElectionTimeout);

    /// <summary>Whether a leader that has just stopped serving accepts no connection either.</summary>
    internal bool HasExited(long leaderId) => ExpectsChange && _unreachable?.Id == (ulong)leaderId;

    internal void RecordResponse()
    {
        _served.Mark();
        (_hasFailed, _unreachable) = (false, null);
    }

    internal void RecordFailure()
    {
        if (!_hasFailed)
        {
            _hasFailed = true;
            _failed.Notify();
        }
    }

    internal void RecordUnreachable(Leader leader) => _unreachable = leader;

    /// <summary>Blocks for a time, or until the leader stops serving records.</summary>
    internal void Wait(TimeSpan time, CancellationToken cancellationToken) => _failed.Wait(time, cancellationToken);
}
