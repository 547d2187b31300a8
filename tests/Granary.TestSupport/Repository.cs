using System.Diagnostics;

namespace Granary.TestSupport;

/// <summary>Locates the repository's files, and the programs that its scripts find.</summary>
public static class Repository
{
    /// <summary>The folder that holds the solution.</summary>
    public static string Root { get; } = Find();

    /// <summary>Runs one of the scripts in tests/ that find a program; returns the program's path.</summary>
    /// <exception cref="InvalidOperationException">
    /// The program is missing and cannot be obtained. The message says what to install.
    /// </exception>
    public static async Task<string> Tool(string script, CancellationToken cancellationToken, params string[] arguments)
    {
        var path = Path.Combine(Root, "tests", script);
        var start = new ProcessStartInfo(path, arguments) { RedirectStandardOutput = true, RedirectStandardError = true };
        using var process = Process.Start(start)!;
        var output = process.StandardOutput.ReadToEndAsync(cancellationToken);
        var error = process.StandardError.ReadToEndAsync(cancellationToken);
        await process.WaitForExitAsync(cancellationToken);
        return process.ExitCode == 0 ? (await output).Trim() : throw new InvalidOperationException($"{script}: {await error}");
    }

    private static string Find()
    {
        for (var folder = new DirectoryInfo(AppContext.BaseDirectory); folder is not null; folder = folder.Parent)
        {
            if (File.Exists(Path.Combine(folder.FullName, "Actors.sln")))
            {
                return folder.FullName;
            }
        }

        throw new InvalidOperationException("The tests do not run from within the project.");
    }
}
