using System.Diagnostics;

namespace Granary.TestSupport;

/// <summary>
/// <c>Granary.TestHost</c>, the process that the servers of a run on the .NET runtime share. <c>tests/run</c> starts one for all suites.
/// Under another runner, each suite starts its own.
/// </summary>
internal static class SharedHost
{
    private static readonly Lazy<string> SocketPath =
        new(static () => Environment.GetEnvironmentVariable("GRANARY_TEST_HOST") is { Length: > 0 } given ? given : Start());

    // Keeps the host's input open. The host exits when that closes, so also if this process is killed.
    private static Process? _own;

    public static bool IsUsed => string.IsNullOrEmpty(Environment.GetEnvironmentVariable(GranaryProgram.Variable));

    public static string Socket => SocketPath.Value;

    private static string Start()
    {
        _own = Process.Start(new ProcessStartInfo(GranaryProgram.TestHost) { RedirectStandardInput = true, RedirectStandardOutput = true });
        return _own!.StandardOutput.ReadLine() ?? throw new InvalidOperationException("The shared host exited during start-up.");
    }
}
