using Granary.Replication.Engines;

namespace Granary.Settings;

/// <summary>The flags of the PostgreSQL engine. The engine's <c>PostgresOptions</c> describes them.</summary>
internal sealed record PostgresSettings
{
    public string ConnectionString { get; init; } = "";

    public string Schema { get; init; } = EngineDefaults.PostgresSchema;

    public long SnapshotBytes { get; init; } = EngineDefaults.PostgresSnapshotBytes;

    public DurabilityChecks WaivedChecks { get; init; }
}
