namespace Granary.Backup.Targets;

/// <summary>Notices that a backup's directory has disappeared. All targets of one URL share it. It is thread-safe.</summary>
/// <remarks>Creating the directory again would silently put the backup on the disk below an unmounted file system.</remarks>
/// <param name="parent">For a named store, the default store's check, which applies until this one has seen an object.</param>
internal sealed class MountCheck(MountCheck? parent = null)
{
    private volatile string? _folder;

    /// <summary>Records a cluster's folder in which an object has been written or read.</summary>
    public void Record(string folder) => _folder = folder;

    public void ThrowIfGone()
    {
        if (_folder is not { } folder)
        {
            parent?.ThrowIfGone();
        }
        else if (!Directory.Exists(folder))
        {
            throw new IOException(
                $"{folder} has disappeared: mount its file system again, or create that directory to start a new backup in it");
        }
    }
}
