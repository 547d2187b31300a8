using System.Text.RegularExpressions;
using Granary.TestSupport;

namespace Granary.Server.Tests.Conventions;

/// <summary>Random tests take their seeds from <see cref="Seeds"/>.</summary>
public sealed partial class SeedTests
{
    [Fact]
    public void No_test_draws_its_own_seed()
    {
        var files = Directory.GetDirectories(Path.Combine(Repository.Root, "tests"), "*.Tests")
            .SelectMany(static project => Directory.GetFiles(project, "*.cs", SearchOption.AllDirectories))
            .ToList();
        Assert.NotEmpty(files);
        Assert.Equal("", string.Join('\n', files.Where(static file => Unseeded().IsMatch(File.ReadAllText(file)))));
    }

    [GeneratedRegex(@"(?<!Seeded\(\)\s*)\.(Sample|SampleAsync)\(|new Random\(\)|[sS]eed = [^;]*(Random\.Shared|Environment\.TickCount)")]
    private static partial Regex Unseeded();
}
