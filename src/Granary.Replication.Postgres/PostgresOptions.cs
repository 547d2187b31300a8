namespace Granary.Replication.Postgres;

/// <summary>Where the log is stored, and the settings of leader election.</summary>
public sealed record PostgresOptions
{
    /// <summary>Npgsql's connection string; several hosts are those of one cluster, of which the primary is used.</summary>
    public required string ConnectionString { get; init; }

    /// <summary>The schema that holds the tables. Each store in a database has its own.</summary>
    public string Schema { get; init; } = "granary";

    /// <summary>How long a leader may go without a heartbeat before a follower takes over.</summary>
    public TimeSpan LeaseTime { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>How often the leader sends a heartbeat and the followers poll for it.</summary>
    public TimeSpan HeartbeatInterval { get; init; } = TimeSpan.FromMilliseconds(100);

    /// <summary>How long a caller waits for leadership to be confirmed.</summary>
    public TimeSpan RequestTimeout { get; init; } = TimeSpan.FromSeconds(7);

    /// <summary>The minimum size of the records between two base snapshots.</summary>
    public long SnapshotBytes { get; init; } = 64 << 20;

    /// <summary>The size of the records after which the next base snapshot of a store is due.</summary>
    public long SnapshotIntervalBytes(long storeBytes) => Math.Max(SnapshotBytes, storeBytes / 2);

    /// <summary>The durability settings of the database that the operator allows to be off.</summary>
    public DurabilityChecks WaivedChecks { get; init; }
}
