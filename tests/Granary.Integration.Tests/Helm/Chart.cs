namespace Granary.Integration.Tests.Helm;

/// <summary>Runs Helm on the repository's chart.</summary>
internal static class Chart
{
    private const string Folder = "silo-config/helm/granary";

    /// <summary>Runs a Helm command with the chart's directory as its last argument.</summary>
    /// <param name="command">The command and its flags.</param>
    /// <param name="values">The content of a values file.</param>
    /// <param name="cancellationToken">A token that cancels the command.</param>
    /// <param name="directory">The chart, if it is not the current one.</param>
    public static async Task<Tool> Run(string[] command, string values, CancellationToken cancellationToken, string? directory = null) =>
        await Tool.End(
            Tool.Start(Needs.Use(Need.Helm), [.. command, "--values=-", directory ?? Path.Combine(Repository.Root, Folder)]),
            cancellationToken,
            values);

    /// <summary>Copies the chart of a commit into a directory.</summary>
    public static async Task Export(string commit, string directory, CancellationToken cancellationToken)
    {
        string[] arguments = ["-c", "git -C \"$0\" archive \"$1\" | tar -x -C \"$2\"", Repository.Root, $"{commit}:{Folder}", directory];
        var run = await Tool.End(Tool.Start("sh", arguments), cancellationToken);
        Assert.True(run.ExitCode == 0, run.All);
    }
}
