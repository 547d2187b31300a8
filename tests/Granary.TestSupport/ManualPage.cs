namespace Granary.TestSupport;

/// <summary>A page of the manual, whose examples a test runs.</summary>
/// <param name="path">Its path below <c>docs</c>.</param>
public sealed class ManualPage(string path)
{
    public string Text { get; } = File.ReadAllText(Path.Combine(Repository.Root, "docs", path));

    /// <summary>The content of the first code block after a second-level heading.</summary>
    public string CodeUnder(string heading) => Text.Split($"\n## {heading}\n") is [_, var section]
        ? section.Split("```")[1].Split('\n', 2)[1]
        : throw new InvalidOperationException($"{path} has no section \"{heading}\".");
}
