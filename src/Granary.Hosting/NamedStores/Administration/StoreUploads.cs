using Granary.Platform;
using Granary.Protos.Admin;
using Granary.Replication.Raft.Cluster;

namespace Granary.Hosting.NamedStores.Administration;

/// <summary>Receives the snapshots from which stores are created.</summary>
internal static class StoreUploads
{
    /// <exception cref="Mvcc.Errors.EtcdException">The chunk does not continue its upload, or the disk is too full.</exception>
    public static void Write(StoreEnvironment environment, StoreUploadRequest chunk)
    {
        var path = environment.Directories.UploadOf(chunk.UploadId);
        var length = File.Exists(path) ? new FileInfo(path).Length : 0;
        if (chunk.UploadId == 0 || chunk.Offset < 0 || chunk.Offset > length)
        {
            throw CatalogErrors.Invalid(
                $"an upload needs an ID, and this one has {length} bytes at this member: send all its chunks in order to one member");
        }

        environment.Directories.CreateRoot();
        if (!environment.Server.Disk.HasSpaceForTemporary())
        {
            File.Delete(path);
            throw CatalogErrors.Refused($"member {environment.Options.Name} has too little disk space for the snapshot");
        }

        var options = new FileStreamOptions { Mode = FileMode.OpenOrCreate, Access = FileAccess.Write, Share = FileShare.Write };
        using var file = PrivateFiles.Open(path, options);
        file.Position = chunk.Offset;
        chunk.Data.WriteTo(file);
    }
}
