using System.Text.RegularExpressions;
using Granary.TestSupport;

namespace Granary.Server.Tests.Conventions;

/// <summary>The dependencies between the top-level folders of each project. Its root counts as a folder.</summary>
public sealed partial class FolderTests
{
    [Fact]
    public void No_two_folders_of_a_project_depend_on_each_other()
    {
        var projects = ((string[])["src", "grains"]).SelectMany(static top => Directory.GetDirectories(Path.Combine(Repository.Root, top)));
        var uses = projects.SelectMany(UsesIn).ToList();
        var pairs = uses.Select(static use => (use.From, use.To)).ToHashSet();
        Assert.NotEmpty(uses);
        var mutual = uses.Where(use => pairs.Contains((use.To, use.From))).Distinct().ToList();
        Assert.True(mutual.Count == 0, $"Folders that depend on each other:\n{string.Join('\n', mutual)}");
    }

    // A file uses a type if it names it, has its namespace in scope, and declares no member of that name.
    private static IEnumerable<(string From, string To, string Type)> UsesIn(string project)
    {
        var files = (
            from path in Directory.GetFiles(project, "*.cs", SearchOption.AllDirectories)
            let folder = Path.GetRelativePath(project, Path.GetDirectoryName(path)!).Split(Path.DirectorySeparatorChar)[0]
            where folder is not ("bin" or "obj")
            let code = CommentOrText().Replace(File.ReadAllText(path), "")
            select (Folder: $"{Path.GetFileName(project)}/{folder}", Code: code, Scope: Namespace().Match(code).Groups[1].Value)).ToList();
        var owners = files.SelectMany(static file => Declaration().Matches(file.Code).Select(type => (type.Groups[1].Value, File: file)))
            .ToLookup(static type => type.Value, static type => type.File);
        return
            from file in files
            from name in Name().Matches(file.Code).Select(static name => name.Value).Distinct()
            from owner in owners[name]
            where owner.Folder != file.Folder && !file.Code.Contains($"> {name} =", StringComparison.Ordinal)
            where $"{file.Scope}.".StartsWith($"{owner.Scope}.", StringComparison.Ordinal)
                || file.Code.Contains($"using {owner.Scope};", StringComparison.Ordinal)
            select (file.Folder, owner.Folder, name);
    }

    [GeneratedRegex(@"//.*|""(?:[^""\\\n]|\\.)*""")]
    private static partial Regex CommentOrText();

    [GeneratedRegex("^namespace (.*);", RegexOptions.Multiline)]
    private static partial Regex Namespace();

    [GeneratedRegex(@"^(?:public|internal)[a-z ]* (?:class|struct|interface|enum|record) ([A-Z]\w+)", RegexOptions.Multiline)]
    private static partial Regex Declaration();

    [GeneratedRegex(@"(?<![.\w])[A-Z]\w+")]
    private static partial Regex Name();
}
