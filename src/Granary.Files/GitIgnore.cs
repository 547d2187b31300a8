using Granary.Platform;

namespace Granary.Files;

/// <summary>Keeps a directory with stored data out of a Git repository that contains it.</summary>
public static class GitIgnore
{
    public const string FileName = ".gitignore";

    /// <summary>Whether a directory or one of its parents is the root of a Git working tree.</summary>
    /// <param name="directory">A full path.</param>
    public static bool IsInRepository(string directory) =>
        Path.Exists(Path.Combine(directory, ".git")) || (Path.GetDirectoryName(directory) is { } parent && IsInRepository(parent));

    /// <summary>Makes Git ignore everything in a directory. A file that the user has put there is kept.</summary>
    /// <remarks>A failure is ignored, because a full disk must not prevent a start. The next call tries again.</remarks>
    public static void AddTo(string directory)
    {
        // A crash or a full disk may have left it empty.
        var file = new FileInfo(Path.Combine(directory, FileName));
        try
        {
            if (file is not { Exists: true, Length: > 0 })
            {
                PrivateFiles.WriteAllText(file.FullName, "*\n");
            }
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            // The data's own writes report it.
        }
    }
}
