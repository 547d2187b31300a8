using System.Reflection;

namespace Granary.TestSupport;

/// <summary>Locates the <c>granary</c> executable.</summary>
public static class GranaryProgram
{
    /// <summary>The variable that names the program under test.</summary>
    public const string Variable = "GRANARY_SERVER";

    /// <summary>The output of the solution's build. It runs on the .NET runtime, like the .NET tool and an embedded server.</summary>
    public static string OnRuntime =>
        Existing(typeof(GranaryProgram).Assembly.GetCustomAttributes<AssemblyMetadataAttribute>().Single(static data => data.Key == "GranaryServer").Value!);

    /// <summary>The one that <see cref="Variable"/> names, which is the native server in the full tier. Otherwise <see cref="OnRuntime"/>.</summary>
    public static string UnderTest => Environment.GetEnvironmentVariable(Variable) is { Length: > 0 } named ? Existing(named) : OnRuntime;

    private static string Existing(string path) => File.Exists(path) ? path : throw new InvalidOperationException($"Granary is not built: {path} is missing.");
}
