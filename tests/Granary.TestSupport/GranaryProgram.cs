using System.Reflection;

namespace Granary.TestSupport;

/// <summary>Locates the <c>granary</c> executable.</summary>
public static class GranaryProgram
{
    /// <summary>The variable that names the program under test.</summary>
    public const string Variable = "GRANARY_SERVER";

    /// <summary>The output of the solution's build. It runs on the .NET runtime, like the .NET tool and an embedded server.</summary>
    public static string OnRuntime => Built("GranaryServer");

    /// <summary>The one that <see cref="Variable"/> names, which is the native server in the full tier. Otherwise <see cref="OnRuntime"/>.</summary>
    public static string UnderTest => Environment.GetEnvironmentVariable(Variable) is { Length: > 0 } named ? Existing(named) : OnRuntime;

    /// <summary>Whether <see cref="UnderTest"/> is the native server.</summary>
    public static bool IsNative => !File.Exists(UnderTest + ".dll");

    /// <summary>The signal that stops it gracefully. Wine delivers SIGINT as Ctrl-C, and kills a program on SIGTERM.</summary>
    public static int StopSignal => IsUnderWine ? Signals.Interrupt : Signals.Terminate;

    internal static string TestHost => Built("GranaryTestHost");

    private static bool IsUnderWine => Environment.GetEnvironmentVariable("GRANARY_TEST_WINE") is not null;

    /// <summary>A full path as the program prints it.</summary>
    public static string AsPrinted(string path) => IsUnderWine ? "Z:" + path.Replace('/', '\\') : path;

    /// <summary>Whether a command runs the program, directly or through a launcher.</summary>
    internal static bool IsIn(IEnumerable<string> command) =>
        command.Any(static word => word == UnderTest || word == OnRuntime);

    private static string Built(string key)
    {
        var path = typeof(GranaryProgram).Assembly.GetCustomAttributes<AssemblyMetadataAttribute>().Single(data => data.Key == key).Value;
        return Existing(path + (OperatingSystem.IsWindows() ? ".exe" : ""));
    }

    private static string Existing(string path) => File.Exists(path) ? path : throw new InvalidOperationException($"Granary is not built: {path} is missing.");
}
