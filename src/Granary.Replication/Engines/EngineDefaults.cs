namespace Granary.Replication.Engines;

/// <summary>The defaults that the engines share with the flags, whose project does not know the engines.</summary>
public static class EngineDefaults
{
    public const long RaftLogBytes = 64 << 20;

    public const string PostgresSchema = "granary";

    public const long PostgresSnapshotBytes = 64 << 20;
}
