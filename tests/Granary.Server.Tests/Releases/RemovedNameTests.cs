using System.Text.RegularExpressions;
using Granary.TestSupport;

namespace Granary.Server.Tests.Releases;

/// <summary>A released name may be removed only if the changelog has its upgrade step.</summary>
public sealed partial class RemovedNameTests
{
    [Fact]
    public void Every_removal_has_an_upgrade_step()
    {
        var projects = Directory.GetDirectories(Path.Combine(Repository.Root, "src")).Append(Path.Combine(Repository.Root, "protos"));
        var lists = projects.SelectMany(static project => Directory.GetFiles(project, "PublicAPI.Unshipped.txt"))
            .Concat(Directory.GetFiles(ReleasedList.Folder).Where(static file => Path.GetExtension(file) != ".cs"));
        var changelog = File.ReadAllText(Path.Combine(Repository.Root, "CHANGELOG.md"));

        Assert.Empty(WithoutStep(lists.SelectMany(File.ReadLines), changelog));
    }

    [Theory]
    [InlineData("*REMOVED*static A.Host.Run(string![]! args) -> void", "Replace `Host.Run`.", null)]
    [InlineData("*REMOVED*static A.Host.Run(string![]! args) -> void", "`Host` has `RunAll`.", "Run")]
    [InlineData("*REMOVED*A.Options.Name.get -> string?", "Remove `Name`.", null)]
    [InlineData("*REMOVED*A.Options\n*REMOVED*A.Options.Name.get -> string?", "Remove `Options`.", null)]
    [InlineData("*REMOVED*A.Options\n*REMOVED*A.Options.Name.get -> string?", "Remove `Name`.", "Options")]
    [InlineData("# *REMOVED* --some-flag", "Remove `--some-flag`.", null)]
    [InlineData("# *REMOVED* --some-flag", "Remove `--some-flag-too`.", "--some-flag")]
    [InlineData("# *REMOVED* old_total", "Nothing.\n\n### Changes\n\n`old_total`", "old_total")]
    [InlineData("# *REMOVED* old_total", "Nothing.\n\n## 1.0\n\n### Before you upgrade\n\n`old_total`", "old_total")]
    public void A_step_of_the_next_release_must_name_the_removal(string entries, string steps, string? missing) => Assert.Equal(
        missing, WithoutStep(entries.Split('\n'), $"## Unreleased\n\n### Before you upgrade\n\n{steps}\n").SingleOrDefault());

    private static List<string> WithoutStep(IEnumerable<string> lines, string changelog)
    {
        var mentioned = Word().Matches(NextSteps().Match(changelog).Groups["steps"].Value).Select(static word => word.Value);
        var removed = lines.Select(static line => Removal().Match(line)).Where(static entry => entry.Success)
            .Select(static entry => Accessor().Replace(entry.Groups["name"].Value, "")).ToList();

        // The step for a type covers its members.
        var outermost = removed.Where(name => !removed.Exists(type => name.StartsWith(type + ".", StringComparison.Ordinal)));
        return [.. outermost.Select(static name => name.Split('.')[^1]).Except(mentioned)];
    }

    [GeneratedRegex(@"^## Unreleased\s+### Before you upgrade(?<steps>.*?)(^#|\z)", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex NextSteps();

    [GeneratedRegex(@"^(# )?\*REMOVED\* ?~?((static|const|override|virtual|abstract|readonly) )*(?<name>[\w./-]+)")]
    private static partial Regex Removal();

    [GeneratedRegex(@"\.(get|set|init)$")]
    private static partial Regex Accessor();

    [GeneratedRegex(@"[\w/-]+")]
    private static partial Regex Word();
}
