using Granary.Files;
using Granary.Log.Segments;
using Granary.Replication.Commits;
using Granary.Storage.Migrations;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Stores;
using Granary.Storage.Stores.Rocks;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Migrations;

/// <summary>
/// Brings a data directory of an earlier release to the current format. The caller holds the directory's lock.
/// <list type="number">
/// <item>The old store is opened read-only, and the log gets no new record. Until the swap, the earlier release can still serve the directory.</item>
/// <item>The new store contains every record of the log. Log records carry no format of their own, so none in the old encoding may be left to replay.</item>
/// <item>The new store is verified and durable before <see cref="StoreSwap"/> puts it in place.</item>
/// </list>
/// An interrupted copy starts from scratch: resuming it would be wrong if the earlier release had served the directory in the meantime.
/// </summary>
public sealed partial class DataMigration
{
    // The copy is about as large as the old store, and RocksDB's compactions briefly hold parts of it twice.
    private const int SpaceFactor = 2;

    // For the log tail, and for the space that a running server keeps free.
    private const long SpaceMarginBytes = 128 << 20;

    private const int MiB = 1 << 20;

    private readonly MigrationOptions _options;
    private readonly IMigrationStep _step;
    private readonly StoreSwap _swap;
    private readonly MigrationProgress _progress;
    private readonly ILogger _logger;

    private DataMigration(MigrationOptions options, IMigrationStep step, StoreSwap swap, ILogger logger, CancellationToken cancellationToken)
    {
        _options = options;
        _step = step;
        _swap = swap;
        _logger = logger;
        _progress = new MigrationProgress(logger, options.Time, cancellationToken);
    }

    private string Parent => Path.GetDirectoryName(_options.Store)!;

    /// <summary>Whether <c>Run</c> has work to do: the store has an earlier format, or a migration was interrupted. Writes nothing.</summary>
    /// <exception cref="UnsupportedFormatException">This build can neither open nor migrate the data.</exception>
    /// <exception cref="StoreDamagedException">The store's files cannot be read.</exception>
    /// <exception cref="MigrationException">The work directory holds files that are not a migration's.</exception>
    public static bool IsRequired(MigrationOptions options)
    {
        ClosedLog.RejectNewerFormat(options.Log);

        // A swap that a newer release began is not completed: that would delete the only store that this build can read.
        return MigrationSteps.RequiredStep(new StoreSwap(options.Store, options.Work, options.Files).StoreAfterRecovery()) is not null
            || Directory.Exists(options.Work);
    }

    /// <summary>Recovers from an interrupted migration, then migrates the store if it has an earlier format.</summary>
    /// <exception cref="MigrationException">The disk lacks space, or the old data cannot be converted.</exception>
    /// <exception cref="LogDamagedException">The log is damaged.</exception>
    /// <exception cref="OperationCanceledException">The migration was canceled; the old store is still in place.</exception>
    public static void Run(MigrationOptions options, ILogger logger, CancellationToken cancellationToken)
    {
        var swap = new StoreSwap(options.Store, options.Work, options.Files);
        swap.Recover();
        if (MigrationSteps.RequiredStep(options.Store) is { } step)
        {
            new DataMigration(options, step, swap, logger, cancellationToken).Run();
        }
    }

    private void Run()
    {
        if (new DirectoryInfo(_options.Store).LinkTarget is not null || DriveInfo.GetDrives().Any(drive => drive.Name == _options.Store))
        {
            throw new MigrationException(
                $"{_options.Store} must be migrated, but it is a symbolic link or a mount point, which the new store cannot replace. " +
                "Nothing was changed. Make it an ordinary directory for one start");
        }

        var start = _options.Time.GetTimestamp();
        var storeBytes = new DirectoryInfo(_options.Store).EnumerateFiles().Sum(static file => file.Length);
        RequireSpace((SpaceFactor * storeBytes) + SpaceMarginBytes);
        Log.Started(_logger, _options.Store, storeBytes / MiB, _step.Format, StoreFormat.Current);
        long revision;
        try
        {
            _swap.Begin();
            revision = BuildNewStore();
            _progress.Begin("replacing the old store");
        }
        catch (Exception exception)
        {
            _swap.Recover();
            if (Explain(exception) is { } explained)
            {
                throw explained;
            }

            throw;
        }

        _swap.Commit();
        var seconds = Math.Round(_options.Time.GetElapsedTime(start).TotalSeconds, 1);
        Log.Finished(_logger, _options.Store, StoreFormat.Current, revision, seconds);
    }

    private void RequireSpace(long neededBytes)
    {
        var freeBytes = DiskLogFiles.FreeBytes(Parent);
        if (freeBytes < neededBytes)
        {
            throw new MigrationException(
                $"migrating {Parent} from store format {_step.Format} needs {(neededBytes + MiB - 1) / MiB} MiB of free disk space, but {freeBytes / MiB} MiB are free. " +
                "Nothing was changed. Free more space or move the directory to a larger disk, then start again");
        }
    }

    /// <returns>The revision of the new store.</returns>
    private long BuildNewStore()
    {
        var third = _options.MemoryBytes / 3;
        using var target = new RocksStore(new RocksStoreOptions { Directory = _swap.New, MemtableBytes = third, BlockCacheBytes = third });
        using (var source = new RocksStore(new RocksStoreOptions { Directory = _options.Store, ReadOnly = true, BlockCacheBytes = third }))
        using (var snapshot = source.Snapshot())
        {
            _step.Copy(snapshot, target, _progress.Begin("copying the store"));
            _step.Verify(snapshot, target, _progress.Begin("verifying the copy"));
        }

        var progress = _progress.Begin("applying the log tail");
        using var replica = new Replica(target);
        var replay = new RecordReplay(replica);
        ClosedLog.ReplayTail(
            _options.Log,
            replay.AppliedIndex,
            (index, record) =>
            {
                replay.Apply(index, _step.DecodeRecord(record), record.Length);
                progress(1);
            },
            _options.Files);
        replay.Publish();
        replica.Flush();
        return replica.State.Revision;
    }

    private MigrationException? Explain(Exception exception) => exception switch
    {
        StoreFullException => new MigrationException(
            $"the disk filled up while {Parent} was being migrated. The old store is intact. Free more space or move the directory to a larger disk, then start again",
            exception),
        InvalidDataException or InvalidOperationException or RocksException or StoreDamagedException => new MigrationException(
            $"{Parent} cannot be migrated from store format {_step.Format}: {exception.Message.TrimEnd('.')}. The old store is intact. " +
            "Run `granary check` of the release that wrote it, or save a snapshot with that release and restore the snapshot into a new directory",
            exception),
        _ => null,
    };

    private static partial class Log
    {
        [LoggerMessage(1, LogLevel.Information, "Migrating {Store} ({Mebibytes} MiB) from store format {From} to {To}. Clients are served once this is finished.")]
        public static partial void Started(ILogger logger, string store, long mebibytes, byte from, byte to);

        [LoggerMessage(4, LogLevel.Information, "Migrated {Store} to store format {To} at revision {Revision} in {Seconds} s.")]
        public static partial void Finished(ILogger logger, string store, byte to, long revision, double seconds);
    }
}
