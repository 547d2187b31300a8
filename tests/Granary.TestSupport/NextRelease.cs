using System.Reflection;

namespace Granary.TestSupport;

/// <summary>Makes this build act as a later release, which supports the next cluster version and has a PostgreSQL schema step for it.</summary>
public static class NextRelease
{
    /// <summary>The cluster version that it supports.</summary>
    public const int Version = 6;

    /// <summary>The table that the schema step creates.</summary>
    public const string Table = "of_next_version";

    private const string HooksVariable = "DOTNET_STARTUP_HOOKS";

    /// <summary>Chooses the release of a server's next start. The later one runs on the .NET runtime, because a native program cannot load test code.</summary>
    public static void Set(Server server, bool isNext)
    {
        server.Program = isNext ? GranaryProgram.OnRuntime : null;
        server.Variables[HooksVariable] = isNext ? typeof(NextRelease).Assembly.Location : "";
    }

    internal static void Emulate()
    {
        Property("Granary.Replication.Engines.ClusterVersion, Granary.Replication", "Supported").SetValue(null, Version);
        var steps = (List<(int, string)>)Property("Granary.Replication.Postgres.PostgresSchema, Granary.Replication.Postgres", "LaterSteps").GetValue(null)!;
        steps.Add((Version, $"CREATE TABLE {{0}}.{Table} ()"));
    }

    private static PropertyInfo Property(string type, string name) =>
        Type.GetType(type, throwOnError: true)!.GetProperty(name, BindingFlags.Static | BindingFlags.Public | BindingFlags.NonPublic)!;
}
