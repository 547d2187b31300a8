using Granary.Files;
using Granary.Platform;

namespace Granary.Backup.Targets;

/// <summary>Stores objects as files that only their owner can read. A file gets its name by a rename, after it has been flushed.</summary>
internal sealed class DirectoryTarget(string root, MountCheck mount) : IBackupTarget
{
    private const string UnfinishedSuffix = ".unfinished";

    // The directory may share a disk with the store, whose writes must not fail because of the backup.
    private const long ReservedBytes = 1L << 30;

    // Flushing a large file in steps keeps its dirty pages from delaying the log's flushes.
    private const long BytesPerFlush = 8 << 20;

    private static readonly EnumerationOptions Recursive = new() { RecurseSubdirectories = true, MaxRecursionDepth = 2, IgnoreInaccessible = false };

    public IEnumerable<(string Name, long Bytes)> List(string folder, string after, CancellationToken cancellationToken)
    {
        foreach (var file in Files(folder))
        {
            cancellationToken.ThrowIfCancellationRequested();
            var name = Path.GetRelativePath(root, file.FullName).Replace(Path.DirectorySeparatorChar, '/');
            if (string.CompareOrdinal(name, after) > 0 && file is { Exists: true, Name: not GitIgnore.FileName })
            {
                yield return (name, file.Length);
            }
        }
    }

    public Stream Read(string name, CancellationToken cancellationToken)
    {
        try
        {
            var sharing = FileShare.ReadWrite | FileShare.Delete;
            var file = new FileStream(
                Path.Combine(root, name), FileMode.Open, FileAccess.Read, sharing, bufferSize: 0, FileOptions.SequentialScan);

            // A follower only reads, and may become the leader while the file system is unmounted.
            mount.Record(ClusterFolderOf(name));
            return file;
        }
        catch (DirectoryNotFoundException exception)
        {
            throw new FileNotFoundException(exception.Message, exception);
        }
    }

    public void Write(string name, long expectedBytes, Action<Action<ReadOnlyMemory<byte>>> produce, CancellationToken cancellationToken)
    {
        var path = Path.Combine(root, name);
        var directory = Path.GetDirectoryName(path)!;
        mount.ThrowIfGone();
        CreateDirectory(directory);
        CheckSpace(directory, expectedBytes);

        // Not in the root, which may have the user's files too.
        GitIgnore.AddTo(ClusterFolderOf(name));
        var unfinished = Path.Combine(directory, $"{Guid.NewGuid():N}{UnfinishedSuffix}");
        try
        {
            using (var file = PrivateFiles.Open(unfinished, new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write, BufferSize = 0 }))
            {
                produce(chunk =>
                {
                    cancellationToken.ThrowIfCancellationRequested();
                    file.Write(chunk.Span);
                    if (file.Position / BytesPerFlush != (file.Position - chunk.Length) / BytesPerFlush)
                    {
                        DurableFiles.Flush(file);
                    }
                });
                DurableFiles.Replace(path, file);
            }

            mount.Record(ClusterFolderOf(name));
        }
        finally
        {
            File.Delete(unfinished);
        }
    }

    public void Delete(IEnumerable<string> names, CancellationToken cancellationToken)
    {
        foreach (var name in names)
        {
            cancellationToken.ThrowIfCancellationRequested();
            File.Delete(Path.Combine(root, name));
        }
    }

    public void RemoveUnfinished(string folder, DateTimeOffset before, CancellationToken cancellationToken) => Delete(
        [.. Files(folder).Where(file => file.Name.EndsWith(UnfinishedSuffix, StringComparison.Ordinal) && file.LastWriteTimeUtc < before).Select(static file => file.FullName)],
        cancellationToken);

    public void Dispose()
    {
        // No file stays open between calls.
    }

    private void CreateDirectory(string directory)
    {
        if (!Directory.Exists(directory))
        {
            // It may be missing because of an unmount since the last check.
            mount.ThrowIfGone();

            // One at a time, so that the parents are private too.
            CreateDirectory(Path.GetDirectoryName(directory)!);
            DurableFiles.CreateDirectory(directory);
        }
    }

    // A small disk reserves a tenth. A manifest is always written, because retention needs that before it can free space.
    private static void CheckSpace(string directory, long bytes)
    {
        var disk = SystemFiles.Space(directory);
        var reserved = Math.Min(ReservedBytes, disk.TotalBytes / 10);
        if (bytes > 0 && disk.FreeBytes - bytes < reserved)
        {
            throw new IOException($"the disk of {directory} has too little free space: the backup needs {bytes} bytes, and leaves {reserved} free");
        }
    }

    private string ClusterFolderOf(string name) => Path.Combine(root, name.Split('/')[0]);

    // The root may contain foreign folders that cannot be read, such as lost+found.
    private IEnumerable<FileInfo> Files(string folder)
    {
        mount.ThrowIfGone();
        var directory = new DirectoryInfo(Path.Combine(root, folder));
        return !directory.Exists ? []
            : folder.Length > 0 ? directory.EnumerateFiles("*", Recursive)
            : directory.EnumerateDirectories().Where(static cluster => cluster.Name.All(char.IsAsciiHexDigit)).SelectMany(static cluster => cluster.EnumerateFiles("*", Recursive));
    }
}
