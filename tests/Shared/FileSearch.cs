namespace Granary.TestSupport;

/// <summary>Searches files for bytes, as an auditor would.</summary>
internal static class FileSearch
{
    /// <summary>Returns the relative paths of the files below a directory that contain any of the sequences.</summary>
    /// <remarks>A server may be running. If it deletes or renames a file meanwhile, the search starts again.</remarks>
    public static List<string> Containing(string directory, params byte[][] sequences)
    {
        while (true)
        {
            try
            {
                // The locks are empty, and cannot be opened.
                return
                [
                    .. Directory.GetFiles(directory, "*", SearchOption.AllDirectories)
                        .Where(path => Path.GetFileName(path) is not ("lock" or "LOCK") && Contains(path, sequences))
                        .Select(path => Path.GetRelativePath(directory, path)),
                ];
            }
            catch (FileNotFoundException)
            {
                // Its content may be in a file that was not listed.
            }
        }
    }

    private static bool Contains(string path, byte[][] sequences)
    {
        using var file = File.Open(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
        var content = new byte[file.Length];
        file.ReadAtLeast(content, content.Length, throwOnEndOfStream: false);
        return Array.Exists(sequences, sequence => content.AsSpan().IndexOf(sequence) >= 0);
    }
}
