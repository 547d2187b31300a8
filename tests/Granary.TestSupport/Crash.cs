using System.Diagnostics;

namespace Granary.TestSupport;

/// <summary>Causes an unhandled exception in a program under test.</summary>
public static class Crash
{
    /// <summary>The exception's message, which has more than one line.</summary>
    public const string Message = "a crash\nthat a test has asked for";

    internal const string FileVariable = "GRANARY_TEST_CRASH_FILE";

    /// <summary>
    /// Starts a Granary that crashes as soon as a file exists. It runs on the .NET runtime, because a native program cannot load test code.
    /// </summary>
    public static Process At(string file, string[] arguments) =>
        Tool.Start(GranaryProgram.OnRuntime, arguments, ("DOTNET_STARTUP_HOOKS", typeof(Crash).Assembly.Location), (FileVariable, file));
}
