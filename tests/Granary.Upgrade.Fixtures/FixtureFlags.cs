namespace Granary.Upgrade.Fixtures;

/// <summary>The flags of a server that writes or opens a fixture.</summary>
public static class FixtureFlags
{
    /// <summary>The range splits of every fixture. The first releases have no API for them, so tests read them from the store.</summary>
    public const string RangeSplits = "g,p";

    // Named explicitly, so that a test run against PostgreSQL does not choose the engine.
    public static string[] Embedded => ["--engine=embedded"];

    /// <summary>The engine is given as two arguments, so that <see cref="Server"/> keeps the fixed member name, which determines the member ID.</summary>
    public static string[] Postgres(PostgresServer database) =>
        ["--engine", "postgres", $"--postgres={database.ConnectionString()}", $"--listen-peer-urls=http://127.0.0.1:{LoopbackPorts.Take()}"];
}
