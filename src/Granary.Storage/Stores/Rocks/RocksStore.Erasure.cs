namespace Granary.Storage.Stores.Rocks;

// Removes deleted entries from all files. Reclaiming their space is not enough, because five things can keep their bytes:
// 1. A snapshot from before the deletion. RocksDB keeps the entry for it.
// 2. An automatic RocksDB compaction that has started during such a snapshot. A rewrite skips the files that are newer than itself.
// 3. A blob file, for as long as any of its values is live.
// 4. The manifest. It is a log, which has the first and the last key of every table file since it was created.
// 5. A cursor. The files that it has started on are deleted only when it ends.
public sealed unsafe partial class RocksStore
{
    // Each pass rewrites all blob files, unless automatic RocksDB compactions keep interfering.
    private const int MaxBlobPasses = 4;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(10);

    public void Erase(CancellationToken cancellationToken)
    {
        var files = new RocksFiles(this);
        var sequence = (long)Using(() => Native.rocksdb_get_latest_sequence_number(Handle));
        WaitForReaders(() => !HasSnapshotBefore(sequence), cancellationToken);
        lock (_reclaiming)
        {
            Flush();
            WaitForRunningCompactions(cancellationToken);
        }

        foreach (var family in Families.All)
        {
            cancellationToken.ThrowIfCancellationRequested();
            RewriteWithin(SpaceToRewrite(Using(() => Property("rocksdb.live-sst-files-size"u8, family))), family, blobShare: 0);
            EraseBlobs(family, files);
        }

        ReplaceManifest();
        var unused = files.Unused();
        WaitForReaders(
            () =>
            {
                unused.IntersectWith(files.Unused());
                return unused.Count == 0;
            },
            cancellationToken);
    }

    private bool HasSnapshotBefore(long sequence) => Using(() =>
        Property("rocksdb.num-snapshots"u8, Family.Meta) > 0 && Property("rocksdb.oldest-snapshot-sequence"u8, Family.Meta) < sequence);

    private void WaitForReaders(Func<bool> haveEnded, CancellationToken cancellationToken)
    {
        var start = TimeProvider.System.GetTimestamp();
        while (!haveEnded())
        {
            if (TimeProvider.System.GetElapsedTime(start) > Options.ReaderTimeout)
            {
                throw new IOException(
                    "A long read, such as a snapshot or a backup, still uses an earlier state of the store. Try again when it has ended.");
            }

            Pause(cancellationToken);
        }
    }

    private void WaitForRunningCompactions(CancellationToken cancellationToken)
    {
        if (Statistics.RunningCompactionsCount == 0)
        {
            return;
        }

        SetOption(Families.All, "disable_auto_compactions"u8, "true"u8);
        try
        {
            while (Statistics.RunningCompactionsCount > 0)
            {
                Pause(cancellationToken);
            }
        }
        finally
        {
            SetOption(Families.All, "disable_auto_compactions"u8, "false"u8);
        }
    }

    private static void Pause(CancellationToken cancellationToken)
    {
        cancellationToken.WaitHandle.WaitOne(PollInterval);
        cancellationToken.ThrowIfCancellationRequested();
    }

    // The rewrite of the table files has revealed all garbage. That of later files comes from later writes.
    private void EraseBlobs(Family family, RocksFiles files)
    {
        var newest = files.Blobs(family).Select(static file => file.Number).DefaultIfEmpty().Max();
        for (var passes = 0; HasGarbage(); passes++)
        {
            if (passes == MaxBlobPasses)
            {
                throw new IOException("Concurrent writes have kept some of the store's blob files from being rewritten. Try again.");
            }

            CollectGarbage(family, _ => HasGarbage());
        }

        bool HasGarbage() => files.Blobs(family).Exists(file => file.HasGarbage && file.Number <= newest);
    }

    // RocksDB starts a manifest at the first change of its files after the old one has reached the limit.
    private void ReplaceManifest()
    {
        try
        {
            LimitManifest(bytes: "1"u8, growthPercent: "0"u8);
            Rewrite(Family.Meta, blobShare: 0);
        }
        finally
        {
            // RocksDB's defaults.
            LimitManifest(bytes: "1073741824"u8, growthPercent: "500"u8);
        }
    }

    private void LimitManifest(ReadOnlySpan<byte> bytes, ReadOnlySpan<byte> growthPercent)
    {
        Enter();
        try
        {
            fixed (byte* first = "max_manifest_file_size"u8, second = "max_manifest_space_amp_pct"u8, size = bytes, growth = growthPercent)
            {
                var names = stackalloc byte*[] { first, second };
                var values = stackalloc byte*[] { size, growth };
                byte* error = null;
                Native.rocksdb_set_db_options(Handle, 2, names, values, &error);
                RocksException.ThrowIf(error);
            }
        }
        finally
        {
            Leave();
        }
    }
}
