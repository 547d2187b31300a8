using Granary.Files;
using Granary.Snapshots.Bolt;
using Granary.Storage.Copies;

namespace Granary.Snapshots;

/// <summary>The statistics of a snapshot, as etcdutl reports them.</summary>
/// <param name="Hash">CRC-32C of all buckets: the same for the same content, and etcdutl's.</param>
/// <param name="Revision">The newest revision of a key, 0 when there is none.</param>
/// <param name="TotalKeys">Records of all buckets.</param>
/// <param name="TotalSizeBytes">Bytes of the database.</param>
/// <param name="StorageVersion">As etcd 3.6 and later write it; empty when the file has none.</param>
public sealed record SnapshotStatus(uint Hash, long Revision, long TotalKeys, long TotalSizeBytes, string StorageVersion)
{
    /// <param name="file">The snapshot.</param>
    /// <param name="progress">Called with the bytes of records read since the previous call.</param>
    /// <param name="cancellationToken">A token that cancels the operation.</param>
    /// <exception cref="BoltDamagedException">The file is malformed.</exception>
    public static SnapshotStatus Read(SnapshotFile file, Action<long>? progress, CancellationToken cancellationToken)
    {
        var hash = 0u;
        var revision = 0L;
        var keys = 0L;
        var read = 0L;
        var buckets = file.Buckets();
        while (buckets.MoveNext())
        {
            hash = Crc32C.Continue(hash, buckets.Key);
            if (!buckets.IsBucket)
            {
                throw new BoltDamagedException(file.Path, buckets.Offset, "the root bucket contains a record that is not a bucket: this is not an etcd database");
            }

            var isKeys = buckets.Key.SequenceEqual(EtcdBackend.Keys);
            var records = buckets.OpenBucket();
            while (records.MoveNext())
            {
                hash = Crc32C.Continue(Crc32C.Continue(hash, records.Key), records.Value);
                if (isKeys)
                {
                    revision = RevisionKey.TryRead(records.Key, out var key)
                        ? key.Main
                        : throw new BoltDamagedException(file.Path, records.Offset, "a record in the key bucket has a key that is not a revision");
                }

                read += records.Key.Length + records.Value.Length;
                if ((++keys & 0xfff) == 0)
                {
                    cancellationToken.ThrowIfCancellationRequested();
                    progress?.Invoke(read);
                    read = 0;
                }
            }
        }

        progress?.Invoke(read);
        return new SnapshotStatus(hash, revision, keys, file.SizeBytes, file.StorageVersion ?? "");
    }
}
