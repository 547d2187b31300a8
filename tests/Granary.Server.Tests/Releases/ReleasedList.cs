using Granary.TestSupport;

namespace Granary.Server.Tests.Releases;

/// <summary>Reads the lists of released names in this folder.</summary>
internal static class ReleasedList
{
    public static readonly string Folder = Path.Combine(Repository.Root, "tests", "Granary.Server.Tests", "Releases");

    /// <summary>Returns the lines of a list, without comments and blank lines.</summary>
    public static string[] Lines(string file)
    {
        var path = Path.Combine(Folder, file);
        string[] lines = [.. File.ReadLines(path).Where(static line => line.Length > 0 && line[0] != '#')];
        Assert.NotEmpty(lines);
        return lines;
    }

    /// <summary>Returns the lines of a list, split into columns.</summary>
    public static string[][] Rows(string file) => [.. Lines(file).Select(Words)];

    public static string[] Words(string text) => Array.ConvertAll(
        text.Split(' ', StringSplitOptions.RemoveEmptyEntries), static word => word.Replace("{here}", Folder, StringComparison.Ordinal));
}
