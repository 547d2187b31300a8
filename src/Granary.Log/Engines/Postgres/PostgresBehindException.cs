namespace Granary.Log.Engines.Postgres;

/// <summary>What a replica needs next is not in the log: it has to begin from the base snapshot.</summary>
public sealed class PostgresBehindException(string message) : Exception(message)
{
    public PostgresBehindException(long appliedIndex, long snapshotIndex)
        : this($"This replica is at record {appliedIndex}, which the log no longer contains; the newest base snapshot is at record {snapshotIndex}.")
    {
    }
}
