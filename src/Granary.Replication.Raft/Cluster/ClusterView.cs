using Granary.Replication.Raft.Log;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Cluster;

/// <summary>This member's copy of the cluster state. The states that it returns must not be modified. It is thread-safe.</summary>
internal sealed class ClusterView
{
    private readonly Lock _gate = new();
    private readonly Signal _changed = new();
    private readonly RaftLog _log;
    private readonly ClusterState _logged;
    private ClusterState _known;
    private RaftIndex _scannedIndex;

    public ClusterView(RaftLog log, ClusterState first)
    {
        _log = log;
        _known = first;
        _logged = log.Read(log.Base.Index + 1, log.LastIndex, long.MaxValue).Entries.Select(EntryPayload.StateOf).LastOrDefault(static state => state is not null) ?? first;
    }

    /// <summary>The latest state that is known to be committed. On the leader, it is the current one.</summary>
    public ClusterState Known
    {
        get
        {
            lock (_gate)
            {
                for (var commit = _log.CommitIndex; _scannedIndex < commit;)
                {
                    var slice = _log.Read(_scannedIndex + 1, commit, long.MaxValue);
                    _scannedIndex = slice.Snapshot?.Index ?? commit;
                    Learn(slice.Snapshot is { } last ? EntryPayload.SummaryOf(last).Cluster : null);
                    foreach (var entry in slice.Entries)
                    {
                        Learn(EntryPayload.StateOf(entry));
                    }
                }

                return _known;
            }
        }
    }

    /// <summary>Also considers the log as it was at the start. A restarted member does not know what is committed, but needs the newest addresses to find out.</summary>
    public ClusterState Latest
    {
        get
        {
            var known = Known;
            return known.Sequence >= _logged.Sequence ? known : _logged;
        }
    }

    /// <summary>Completes when a later state becomes known, which requires a call of another member of this class.</summary>
    public Task NextChange => _changed.Next;

    /// <summary>Adopts a committed state if it is later than the known one.</summary>
    public void Learn(ClusterState? state)
    {
        lock (_gate)
        {
            if (state?.Sequence > _known.Sequence)
            {
                _known = state;
                _changed.Notify();
            }
        }
    }
}
