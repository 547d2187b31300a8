using System.Text.RegularExpressions;
using Granary.TestSupport;

namespace Granary.Server.Tests.Conventions;

/// <summary>The links between the repository's Markdown files.</summary>
public sealed partial class DocumentationTests
{
    // Build output and fetched packages.
    private static readonly string[] SkippedFolders =
        ["bin", "obj", "node_modules", "dist", "artifacts", "TestResults", "BenchmarkDotNet.Artifacts"];

    [Fact]
    public void Every_relative_link_points_to_an_existing_file_and_heading()
    {
        var links = Pages(Repository.Root).SelectMany(page => RelativeLinks(page).Select(target => (Page: page, Target: target))).ToList();
        Assert.NotEmpty(links);

        var broken = links
            .Where(link => !Resolves(link.Page, link.Target))
            .Select(link => $"{Path.GetRelativePath(Repository.Root, link.Page)}: {link.Target}")
            .ToList();
        Assert.True(broken.Count == 0, $"Broken links:\n{string.Join('\n', broken)}");
    }

    private static IEnumerable<string> Pages(string folder) =>
        Directory.EnumerateFiles(folder, "*.md").Concat(Directory.EnumerateDirectories(folder).Where(IsSearched).SelectMany(Pages));

    private static bool IsSearched(string folder)
    {
        var name = Path.GetFileName(folder);
        return !name.StartsWith('.') && !SkippedFolders.Contains(name);
    }

    private static IEnumerable<string> RelativeLinks(string page) =>
        Link().Matches(InlineCode().Replace(WithoutCodeBlocks(page), ""))
            .Select(match => match.Groups[1].Value)
            .Where(target => !Scheme().IsMatch(target));

    private static bool Resolves(string page, string target)
    {
        var parts = target.Split('#', 2);
        var path = parts[0].Length == 0 ? page : Path.GetFullPath(Uri.UnescapeDataString(parts[0]), Path.GetDirectoryName(page)!);
        return parts.Length == 1 ? Path.Exists(path) : File.Exists(path) && Anchors(path).Contains(parts[1]);
    }

    /// <summary>The anchors that GitHub derives from a page's headings. A repeated heading gets the suffix -1, -2 and so on.</summary>
    private static HashSet<string> Anchors(string page)
    {
        var anchors = new HashSet<string>(StringComparer.Ordinal);
        foreach (var heading in Heading().Matches(WithoutCodeBlocks(page)).Select(match => match.Groups[1].Value.Trim()))
        {
            var slug = Punctuation().Replace(heading.ToLowerInvariant(), "").Replace(' ', '-');
            var anchor = slug;
            for (var suffix = 1; !anchors.Add(anchor); suffix++)
            {
                anchor = $"{slug}-{suffix}";
            }
        }

        return anchors;
    }

    private static string WithoutCodeBlocks(string page) => CodeBlock().Replace(File.ReadAllText(page), "");

    [GeneratedRegex(@"^ *```.*?^ *```", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex CodeBlock();

    [GeneratedRegex(@"`[^`]*`")]
    private static partial Regex InlineCode();

    [GeneratedRegex(@"\]\(([^)\s]+)[^)]*\)")]
    private static partial Regex Link();

    [GeneratedRegex(@"^[a-z][a-z0-9+.-]*:")]
    private static partial Regex Scheme();

    [GeneratedRegex(@"^#{1,6} (.+)$", RegexOptions.Multiline)]
    private static partial Regex Heading();

    [GeneratedRegex(@"[^\w -]")]
    private static partial Regex Punctuation();
}
