using System.Diagnostics;

namespace Granary.Testing;

/// <summary>An exception that nobody catches, in a program that is under test.</summary>
public static class Crash
{
    /// <summary>What it says: more than one line.</summary>
    public const string Message = "a crash\nthat a test has asked for";

    internal const string FileVariable = "GRANARY_TEST_CRASH_FILE";

    /// <summary>Starts a Granary that crashes as soon as a file is there. It is the one on the runtime: a native program loads no code of a test.</summary>
    public static Process At(string file, string[] arguments) =>
        Tool.Start(GranaryProgram.OnRuntime, arguments, ("DOTNET_STARTUP_HOOKS", typeof(Crash).Assembly.Location), (FileVariable, file));
}
