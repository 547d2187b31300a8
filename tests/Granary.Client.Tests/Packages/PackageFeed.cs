using System.Diagnostics;

namespace Granary.Client.Tests.Packages;

/// <summary>The packages of the built solution, made by the one command that the manual gives.</summary>
public sealed class PackageFeed : IAsyncLifetime
{
    public const string Version = "0.0.0-test";

    public string Folder { get; } = Directory.CreateTempSubdirectory("granary-feed-").FullName;

    public async ValueTask InitializeAsync()
    {
        // Only the full tier has built the whole solution. A build within dotnet pack would replace programs that are running.
        if (!Tier.IsFull)
        {
            await Run(Repository.Root, "dotnet", "build", "Actors.sln", "-c", "Release", "-nodeReuse:false");
        }

        await Run(Repository.Root, "dotnet", "pack", "Actors.sln", "-c", "Release", "--no-build", "-o", Folder, "-p:MinVerSkip=true", $"-p:Version={Version}");
    }

    public ValueTask DisposeAsync()
    {
        Directory.Delete(Folder, recursive: true);
        return default;
    }

    /// <summary>Runs a program that must succeed, and returns its output.</summary>
    public static async Task<string> Run(string directory, string program, params string[] arguments)
    {
        var start = new ProcessStartInfo(program, arguments)
        {
            WorkingDirectory = directory,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        using var process = Process.Start(start)!;
        var run = await Tool.End(process, TestContext.Current.CancellationToken);
        Assert.True(run.ExitCode == 0, $"{program} {string.Join(' ', arguments)}: {run.All}");
        return run.Output.ReplaceLineEndings("\n");
    }
}
