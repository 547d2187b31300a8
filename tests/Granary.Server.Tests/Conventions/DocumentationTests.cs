using System.Text.RegularExpressions;
using Granary.TestSupport;

namespace Granary.Server.Tests.Conventions;

/// <summary>The links between the repository's Markdown files, and the names of code in them.</summary>
public sealed partial class DocumentationTests
{
    // Build output and fetched packages.
    private static readonly string[] SkippedFolders =
        ["bin", "obj", "node_modules", "dist", "artifacts", "TestResults", "BenchmarkDotNet.Artifacts"];

    private static readonly string[] SourceExtensions =
        [".cs", ".csproj", ".props", ".proto", ".ts", ".tsx", ".yaml", ".yml", ".service"];

    // Names of other software that the manual mentions, and the code does not use.
    private static readonly string[] ForeignNames =
    [
        "AddActivityPropagation", "AddServiceDefaults", "CsCheck_Seed", "ExpiredObjectDeleteMarker", "IStreamSubscriptionManager",
        "NoncurrentVersionExpiration", "ProtectKeysWithCertificate", "QueryPerformanceCounter", "StreamSubscriptionStartPosition",
    ];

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

    [Fact]
    public void Every_type_and_member_that_the_manual_names_exists()
    {
        var known = Files(Repository.Root)
            .Where(static file => SourceExtensions.Contains(Path.GetExtension(file)))
            .SelectMany(NamesIn)
            .Concat(ForeignNames)
            .ToHashSet();

        // The changelog also describes earlier releases.
        var named = (
            from page in Pages(Repository.Root)
            where Path.GetFileName(page) != "CHANGELOG.md"
            from code in InlineCode().Matches(WithoutCodeBlocks(page))
            from name in CodeName().Match(code.Value).Groups["name"].Captures
            select (Page: Path.GetRelativePath(Repository.Root, page), Name: name.Value)).ToList();
        Assert.Contains(named, static one => one.Name == "KeyRangeGrain");

        var unknown = named.Where(one => !known.Contains(one.Name)).Distinct().ToList();
        Assert.True(unknown.Count == 0, $"Names that are not in the code:\n{string.Join('\n', unknown)}");
    }

    // Comments do not count, because they can be as outdated as a page.
    private static IEnumerable<string> NamesIn(string file)
    {
        var code = Comment().Replace(File.ReadAllText(file), "");
        return Identifier().Matches($"{Path.GetRelativePath(Repository.Root, file)} {code}").Select(static match => match.Value);
    }

    private static IEnumerable<string> Pages(string folder) => Files(folder).Where(static file => Path.GetExtension(file) == ".md");

    private static IEnumerable<string> Files(string folder) =>
        Directory.EnumerateFiles(folder).Concat(Directory.EnumerateDirectories(folder).Where(IsSearched).SelectMany(Files));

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

    // Such as `Replica`, `Replica.View()` or `Placement/GrainHomes`.
    [GeneratedRegex(@"^`(?:(?<name>[A-Z]\w*[a-z]\w*\b)[./]?)+(?:[(<].*)?`$")]
    private static partial Regex CodeName();

    [GeneratedRegex(@"\b[A-Z]\w+")]
    private static partial Regex Identifier();

    [GeneratedRegex(@"(?<!:)//.*")]
    private static partial Regex Comment();

    [GeneratedRegex(@"\]\(([^)\s]+)[^)]*\)")]
    private static partial Regex Link();

    [GeneratedRegex(@"^[a-z][a-z0-9+.-]*:")]
    private static partial Regex Scheme();

    [GeneratedRegex(@"^#{1,6} (.+)$", RegexOptions.Multiline)]
    private static partial Regex Heading();

    [GeneratedRegex(@"[^\w -]")]
    private static partial Regex Punctuation();
}
