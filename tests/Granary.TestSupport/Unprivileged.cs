using System.Diagnostics;

namespace Granary.TestSupport;

/// <summary>
/// Starts programs that refuse to run as root. Under root they run as the user <c>nobody</c>, in the root directory, because that user may be
/// unable to enter the checkout. They exit with this process.
/// </summary>
public static class Unprivileged
{
    /// <summary>Starts a program. The caller must read its output streams.</summary>
    public static Process Start(string program, string[] arguments, params (string Name, string Value)[] environment) => Environment.IsPrivilegedProcess
        ? LastingThread.Run(() => Tool.Start(
            "setpriv", ["--reuid=nobody", "--regid=nogroup", "--clear-groups", "--pdeathsig", "KILL", "env", "--chdir=/", program, .. arguments], environment))
        : Tool.Start(program, arguments, environment);

    /// <summary>Makes the user that the programs run as the owner of a directory.</summary>
    public static async Task Own(string directory, CancellationToken cancellationToken)
    {
        if (Environment.IsPrivilegedProcess && await Tool.End(Tool.Start("chown", ["nobody", directory]), cancellationToken) is { ExitCode: not 0 } refused)
        {
            throw new InvalidOperationException($"{directory} cannot be given away: {refused.All}");
        }
    }
}
