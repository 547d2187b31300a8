using Granary.Replication.Engines;

namespace Granary.Settings;

/// <summary>The flags of the PostgreSQL engine. The engine's <c>PostgresOptions</c> describes them.</summary>
internal sealed record PostgresSettings
{
    public string ConnectionString { get; init; } = "";

    public string Schema { get; init; } = "granary";

    public long SnapshotBytes { get; init; } = 64 << 20;

    public DurabilityChecks WaivedChecks { get; init; }
}
