namespace Granary.Security.Tls;

/// <summary>Detects changes to files.</summary>
internal static class FileStamps
{
    /// <summary>Returns a string that changes when one of the files does. Links are resolved, because Kubernetes swaps a link to a whole directory.</summary>
    public static string Of(params IEnumerable<string?> paths) => string.Join('|', paths.OfType<string>().Select(static path =>
    {
        try
        {
            var file = new FileInfo(path);
            file = file.ResolveLinkTarget(returnFinalTarget: true) as FileInfo ?? file;
            return $"{file.LastWriteTimeUtc.Ticks} {(file.Exists ? file.Length : -1)}";
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            return exception.Message;
        }
    }));
}
