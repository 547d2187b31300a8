using Granary.TestSupport;

namespace Granary.Server.Tests.AccessControl;

/// <summary>Git adds no file of a store or of its backup.</summary>
public sealed class GitTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_directory_that_the_server_creates_or_fills_is_ignored(bool existsInRepository)
    {
        await using var server = TestSupport.Server.NotStarted(Product.Granary);
        var project = Directory.CreateDirectory(Path.Combine(server.Home, "project")).FullName;
        var data = Path.Combine(project, "data");
        await File.WriteAllTextAsync(Path.Combine(project, "Program.cs"), "", Cancellation);
        if (existsInRepository)
        {
            await Git(project, "init");
            Directory.CreateDirectory(data);
        }

        // The backup shares its directory with a file that must stay visible.
        server.Flags.Add($"--data-dir={data}");
        server.Flags.Add($"--backup-url={project}");
        await server.StartAgain(Cancellation);
        await Eventually.Holds(
            "the backup has a base",
            () => Task.FromResult(Directory.EnumerateFiles(project, "*.db", SearchOption.AllDirectories).Any()),
            Generous,
            Cancellation);
        await server.Stop(Cancellation);

        await Git(project, "init");
        Assert.Equal("add 'Program.cs'", (await Git(project, "add", "--all", "--dry-run")).Trim());
        await server.StartAgain(Cancellation);
    }

    // Earlier releases refuse a data directory with that file.
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_directory_that_may_go_back_to_an_earlier_release_gets_no_file(bool holdsUpgrade)
    {
        await using var server = TestSupport.Server.NotStarted(Product.Granary, $"--hold-upgrade={holdsUpgrade}");
        Directory.CreateDirectory(holdsUpgrade ? Path.Combine(server.Home, ".git") : server.DataDirectory);
        await server.StartAgain(Cancellation);

        Assert.False(File.Exists(Path.Combine(server.DataDirectory, ".gitignore")));
    }

    private static async Task<string> Git(string directory, params string[] arguments)
    {
        var run = await Tool.End(Tool.Start("git", ["-C", directory, .. arguments]), Cancellation);
        Assert.True(run.ExitCode == 0, run.All);
        return run.Output;
    }
}
