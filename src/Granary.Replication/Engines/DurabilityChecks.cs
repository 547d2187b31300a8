namespace Granary.Replication.Engines;

/// <summary>The settings of PostgreSQL that must be on for an acknowledged write to survive a crash or a failover.</summary>
[Flags]
public enum DurabilityChecks
{
    None = 0,
    Fsync = 1,
    FullPageWrites = 2,

    /// <summary>Not checked but enforced: each session turns it on.</summary>
    SynchronousCommit = 4,
    All = Fsync | FullPageWrites | SynchronousCommit,
}
