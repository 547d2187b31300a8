using System.Reflection;

namespace Granary.Testing;

/// <summary>Where the command <c>granary</c> is.</summary>
public static class GranaryProgram
{
    /// <summary>The variable that names the program under test.</summary>
    public const string Variable = "GRANARY_SERVER";

    /// <summary>What the solution's build has made. It runs on .NET's runtime, as the tool does, and a program with the server in it.</summary>
    public static string OnRuntime =>
        Existing(typeof(GranaryProgram).Assembly.GetCustomAttributes<AssemblyMetadataAttribute>().Single(static data => data.Key == "GranaryServer").Value!);

    /// <summary>The one that <see cref="Variable"/> names, which is the native server in the full tier. Otherwise <see cref="OnRuntime"/>.</summary>
    public static string UnderTest => Environment.GetEnvironmentVariable(Variable) is { Length: > 0 } named ? Existing(named) : OnRuntime;

    private static string Existing(string path) => File.Exists(path) ? path : throw new InvalidOperationException($"Granary is not built: {path} is missing.");
}
