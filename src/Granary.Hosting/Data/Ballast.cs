using Granary.Platform;
using Granary.Replication.Commits;
using Granary.Settings;

namespace Granary.Hosting.Data;

/// <summary>A file that occupies disk space until a start needs that space, because another program has filled the disk.</summary>
/// <remarks>
/// RocksDB cannot open without writing, and an application's silo cannot start without the <see cref="Mvcc.Evaluation.RestartWrites"/>. A
/// running server keeps the file, or that program would take its space too. It is among RocksDB's files, where every release ignores it.
/// </remarks>
internal sealed class Ballast(string storeDirectory, DiskSpace space)
{
    private const long Bytes = 16 << 20;

    private readonly string _path = Path.Combine(storeDirectory, "ballast");
    private readonly Lock _gate = new();

    // A file that was there at the start may occupy nothing: a copy or an archive does not preserve preallocated space.
    private bool _isAllocated;

    /// <summary>Whether a store must serve an application's start on a full disk, as part of the mode that needs no operator.</summary>
    public static bool IsKept(ServerOptions options) => options is { AutoCompactionMode: AutoCompactionMode.Adaptive, Named: null };

    public void ReleaseIfNeeded()
    {
        if (File.Exists(_path) && space.UnusedBytes < Bytes)
        {
            File.Delete(_path);
        }
    }

    /// <summary>Creates the file unless this instance has, if the disk has plenty of space.</summary>
    public void Restore()
    {
        lock (_gate)
        {
            if ((_isAllocated && File.Exists(_path)) || space.Capacity() != DiskCapacity.Writes || !space.HasSpaceForTemporary())
            {
                return;
            }

            _isAllocated = TryAllocate();
        }
    }

    private bool TryAllocate()
    {
        try
        {
            File.Delete(_path);
            File.OpenHandle(_path, FileMode.CreateNew, FileAccess.Write, preallocationSize: Bytes).Dispose();
            PrivateFiles.Restrict(_path);
            return true;
        }
        catch (IOException)
        {
            // The disk has just filled up. The next call tries again.
            return false;
        }
    }
}
