using System.IO.Hashing;
using Granary.Files;
using Granary.Snapshots.Bolt;
using Granary.Storage.Copies;
using Granary.Storage.Replicas.Versions;

namespace Granary.Snapshots;

/// <summary>The statistics of a snapshot, as etcdutl reports them.</summary>
/// <param name="Hash">CRC-32C of all buckets: the same for the same content, and etcdutl's.</param>
/// <param name="Revision">The newest revision of a key, 0 when there is none.</param>
/// <param name="TotalKeys">The keys that exist at the newest revision, as etcdutl counts them since 3.6.</param>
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
        var recordCount = 0L;

        // Hashes, so that the memory does not depend on the length of the keys.
        var liveKeys = new HashSet<UInt128>();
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
                    revision = Apply(file, records, liveKeys);
                }

                read += records.Key.Length + records.Value.Length;
                if ((++recordCount & 0xfff) == 0)
                {
                    cancellationToken.ThrowIfCancellationRequested();
                    progress?.Invoke(read);
                    read = 0;
                }
            }
        }

        progress?.Invoke(read);
        return new SnapshotStatus(hash, revision, liveKeys.Count, file.SizeBytes, file.StorageVersion ?? "");
    }

    // Adds or removes the key of the current record, and returns its revision.
    private static long Apply(SnapshotFile file, BoltCursor record, HashSet<UInt128> liveKeys)
    {
        if (!RevisionKey.TryRead(record.Key, out var revision))
        {
            throw new BoltDamagedException(file.Path, record.Offset, "a record in the key bucket has a key that is not a revision");
        }

        try
        {
            var key = XxHash128.HashToUInt128(KeyValueWire.Read(record.Value).Key);
            _ = revision.IsTombstone ? liveKeys.Remove(key) : liveKeys.Add(key);
            return revision.Main;
        }
        catch (InvalidDataException exception)
        {
            var damage = $"the record of revision {revision.Main} cannot be read: {exception.Message}";
            throw new BoltDamagedException(file.Path, record.Offset, damage);
        }
    }
}
