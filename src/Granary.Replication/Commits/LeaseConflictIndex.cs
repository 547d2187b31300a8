using Granary.Mvcc.Evaluation;

namespace Granary.Replication.Commits;

/// <summary>
/// Tracks the log index at which each lease was last granted or revoked, and at which its set of keys last changed. A batch that read one
/// of these facts at an earlier index conflicts.
/// </summary>
internal sealed class LeaseConflictIndex
{
    private const int MaxEntries = 200_000;

    private readonly Dictionary<long, RecordIndex> _changed = [];
    private readonly Dictionary<long, RecordIndex> _keysWritten = [];

    // The entries up to this index were discarded to bound memory. A batch that involves leases and was evaluated earlier conflicts.
    private RecordIndex _forgotten;

    /// <summary>Whether the leases that a batch depends on are unchanged.</summary>
    /// <param name="leases">The batch's read set of leases.</param>
    /// <param name="evaluatedAt">The applied index of the state on which the batch was evaluated.</param>
    public bool IsUnchanged(LeaseReadWriteSet leases, RecordIndex evaluatedAt)
    {
        if (leases.IsEmpty)
        {
            return true;
        }

        if (evaluatedAt < _forgotten)
        {
            return false;
        }

        foreach (var lease in leases.Read)
        {
            if (_changed.GetValueOrDefault(lease) > evaluatedAt)
            {
                return false;
            }
        }

        foreach (var lease in leases.KeysRead)
        {
            if (_keysWritten.GetValueOrDefault(lease) > evaluatedAt)
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Records the lease changes of a sequenced batch.</summary>
    public void Add(LeaseReadWriteSet leases, IReadOnlyList<LeaseChange> changes, RecordIndex index)
    {
        foreach (var lease in leases.KeysWritten)
        {
            _keysWritten[lease] = index;
        }

        foreach (var change in changes)
        {
            _changed[change.Id] = index;
        }

        if (_changed.Count + _keysWritten.Count > MaxEntries)
        {
            _changed.Clear();
            _keysWritten.Clear();
            _forgotten = index;
        }
    }
}
