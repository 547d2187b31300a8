using System.Text.RegularExpressions;
using Granary.TestSupport;

namespace Granary.Server.Tests.Conventions;

/// <summary>The one rule of <c>dotnet format</c> that no build checks. That tool would compile the solution again for it.</summary>
public sealed partial class UsingOrderTests
{
    [Fact]
    public void Using_directives_are_sorted_with_System_first()
    {
        var files = ((string[])["src", "grains", "tests", "samples"])
            .SelectMany(static top => Directory.GetFiles(Path.Combine(Repository.Root, top), "*.cs", SearchOption.AllDirectories))
            .Where(static path => !path.Split(Path.DirectorySeparatorChar).Any(static part => part is "bin" or "obj" or "node_modules"))
            .ToList();

        Assert.NotEmpty(files);
        Assert.All(files, static path =>
        {
            var names = FirstDirectives().Match(File.ReadAllText(path)).Groups[1].Captures.Select(static name => name.Value).ToList();
            var sorted = names.Order(StringComparer.OrdinalIgnoreCase).OrderBy(static name => name.Split('.')[0] != "System");
            Assert.Equal(sorted, names);
        });
    }

    [GeneratedRegex(@"(?:^using ([\w.]+);\n)+", RegexOptions.Multiline)]
    private static partial Regex FirstDirectives();
}
