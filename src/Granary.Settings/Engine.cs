namespace Granary.Settings;

/// <summary>Where the log and the replica are kept.</summary>
internal enum Engine
{
    /// <summary>In files in the data directory.</summary>
    Embedded,

    /// <summary>In memory only. The data is lost when the process exits.</summary>
    Memory,

    /// <summary>
    /// The log is in PostgreSQL, shared by the members of a cluster, one of which is the leader. The replica is in the data directory.
    /// </summary>
    Postgres,

    /// <summary>In the data directory, and replicated to those of the other members by Raft.</summary>
    Raft,
}
