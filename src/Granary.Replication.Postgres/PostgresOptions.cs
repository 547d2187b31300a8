using Granary.Replication.Engines;

namespace Granary.Replication.Postgres;

/// <summary>The settings of the PostgreSQL engine.</summary>
public sealed record PostgresOptions
{
    /// <summary>Npgsql's connection string; several hosts are those of one cluster, of which the primary is used.</summary>
    public required string ConnectionString { get; init; }

    /// <summary>The schema that holds the tables. Each store in a database has its own.</summary>
    public string Schema { get; init; } = EngineDefaults.PostgresSchema;

    /// <summary>The minimum size of the records between two base snapshots.</summary>
    public long SnapshotBytes { get; init; } = EngineDefaults.PostgresSnapshotBytes;

    /// <summary>The size of the records after which the next base snapshot of a store is due.</summary>
    /// <remarks>A snapshot writes the whole store, so the interval grows with it, which bounds the cost per record.</remarks>
    public long SnapshotIntervalBytes(long storeBytes) => Math.Max(SnapshotBytes, storeBytes / 2);

    /// <summary>The durability settings of the database that the operator allows to be off.</summary>
    public DurabilityChecks WaivedChecks { get; init; }

    /// <summary>Whether this member may host an application's grains, and so declares unreachable silos dead.</summary>
    public bool FailsOverGrains { get; init; }

    /// <summary>Whether this member keeps the cluster version from rising, and the tables from being upgraded.</summary>
    public bool HoldsUpgrade { get; init; }

    /// <summary>The clock for the waits of a joining silo.</summary>
    public TimeProvider Clock { get; init; } = TimeProvider.System;
}
