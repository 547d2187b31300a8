namespace Granary.Integration.Tests.Helm;

/// <summary>Runs Helm on the repository's chart.</summary>
internal static class Chart
{
    private static readonly Lazy<Task<string>> Program = new(static () => Repository.Tool("get-helm", CancellationToken.None));

    /// <summary>Runs a Helm command with the chart's directory as its last argument.</summary>
    /// <param name="command">The command and its flags.</param>
    /// <param name="values">The content of a values file.</param>
    /// <param name="cancellationToken">A token that cancels the command.</param>
    public static async Task<Tool> Run(string[] command, string values, CancellationToken cancellationToken) => await Tool.End(
        Tool.Start(await Program.Value, [.. command, "--values=-", Path.Combine(Repository.Root, "silo-config", "helm", "granary")]),
        cancellationToken,
        values);
}
