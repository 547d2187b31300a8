namespace Granary.Replication.Engines;

/// <summary>The log does not contain what the replica needs next, so the replica must be seeded from the base snapshot.</summary>
public sealed class ReplicaTooOldException(string message) : Exception(message)
{
    public ReplicaTooOldException(long appliedIndex, long snapshotIndex)
        : this($"This replica is at record {appliedIndex}, which the log no longer contains; the newest base snapshot is at record {snapshotIndex}.")
    {
    }
}
