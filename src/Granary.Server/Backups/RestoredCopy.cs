using Granary.Backup.Restoring;
using Granary.Platform;
using Granary.Server.Commands;
using Granary.Settings;
using Granary.Storage.Replicas;
using Granary.Storage.Stores.Rocks;

namespace Granary.Server.Backups;

/// <summary>A point of a backup, restored into a temporary directory that is removed on disposal.</summary>
internal sealed class RestoredCopy : IDisposable
{
    private Replica? _replica;

    /// <param name="parent">The directory in which the temporary one is created.</param>
    public RestoredCopy(string parent)
    {
        // RocksDB opens files such as granary-restore-GUID/store/OPTIONS-000007.dbtmp in it.
        const int MaxInnerLength = 79;
        var (path, maxLength) = (Path.GetFullPath(parent), SystemPaths.MaxNativeLength - MaxInnerLength);
        if (path.Length > maxLength)
        {
            throw new SettingsException($"cannot restore in {path}: choose a directory with a path of at most {maxLength} characters");
        }

        Directory = Path.Combine(path, $"granary-restore-{Guid.NewGuid():N}");
        PrivateFiles.CreateDirectory(Directory);
    }

    public string Directory { get; }

    public Replica Replica => _replica ??= new Replica(new RocksStore(StoreOptions));

    private RocksStoreOptions StoreOptions => Restore.StoreOptions(Path.Combine(Directory, "store"));

    /// <summary>Runs a restore with progress bars, and reports its point on standard error.</summary>
    public static async Task<RestoreResult> Run(BackupRestore restore, RocksStoreOptions store, string download, CancellationToken cancellationToken)
    {
        var result = await ConsoleProgress.Run(progress => Task.Run(() => restore.Into(store, download, progress.Begin, cancellationToken), cancellationToken));
        Reports.Warn(result.Warnings);
        Console.Error.WriteLine($"granary: the point in the backup is {result.Point}");
        return result;
    }

    public Task<RestoreResult> Fill(BackupRestore restore, CancellationToken cancellationToken) => Run(restore, StoreOptions, Path.Combine(Directory, "base.db"), cancellationToken);

    public void Dispose()
    {
        _replica?.Dispose();
        System.IO.Directory.Delete(Directory, recursive: true);
    }
}
