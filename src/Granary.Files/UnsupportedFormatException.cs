namespace Granary.Files;

/// <summary>Stored data has a format that this build can neither open nor migrate. Nothing was changed.</summary>
public sealed class UnsupportedFormatException(string message) : Exception(message)
{
    /// <param name="path">The file or directory.</param>
    /// <param name="evidence">The evidence that a newer release wrote the data.</param>
    public static UnsupportedFormatException Newer(string path, string evidence) => new(
        $"{path} was written by a newer release of Granary: it has {evidence}. Nothing was changed. " +
        "Start that release, or save a snapshot with it and restore the snapshot with `granary snapshot restore FILE --data-dir NEW`");
}
