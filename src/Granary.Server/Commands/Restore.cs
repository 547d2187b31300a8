using Granary.Hosting.Data;
using Granary.Hosting.Engines;
using Granary.Replication.Raft.Cluster;
using Granary.Settings;
using Granary.Snapshots;
using Granary.Storage.Copies;
using Granary.Storage.Scans;
using Granary.Storage.Stores.Rocks;

namespace Granary.Server.Commands;

/// <summary>Loads a snapshot file into a data directory that is being made.</summary>
/// <param name="File">The snapshot.</param>
/// <param name="SkipHashCheck">Whether it need not have a hash.</param>
/// <param name="AuthDisabled">Whether authentication is off in what is restored, though it is on in the snapshot.</param>
/// <param name="BumpRevision">The amount to add to the snapshot's revision. Earlier revisions are then compacted.</param>
internal sealed record Restore(string File, bool SkipHashCheck, bool AuthDisabled, ulong BumpRevision = 0)
{
    // Large write buffers, because a restore writes in bulk and has no concurrent readers.
    private const long MemtableBytes = 128 << 20;

    /// <summary>The settings of the Raft member that the directory is for; null for a single server.</summary>
    public ServerOptions? Founder { get; init; }

    /// <summary>How the revision of an application's store is raised; null for an exact copy.</summary>
    public RevisionRaise? Raise { get; init; }

    /// <summary>The members of a cluster restore at different times, so their revision cannot follow the clock.</summary>
    public static RevisionRaise RaiseFor(ServerOptions? founder, ulong bump) =>
        new(founder is null ? DateTimeOffset.UtcNow : null) { IsChosen = bump > 0 };

    /// <exception cref="SnapshotRefusedException">The file may not be restored as it is.</exception>
    public RestoredCounts Into(DataDirectory directory, IWorkProgress progress, CancellationToken cancellationToken)
    {
        // The hash takes about as long as the load, so they run concurrently. The store stays unfinished until both have succeeded.
        var verifying = SkipHashCheck
            ? Task.CompletedTask
            : ScanThreads.Bulk.Run(() => SnapshotFile.VerifyHash(File, progress: null, cancellationToken), cancellationToken);
        try
        {
            using var snapshot = SnapshotFile.Open(File);
            using var store = new RocksStore(StoreOptions(directory));
            var loading = progress.Begin("loading", snapshot.SizeBytes);
            var restored = SnapshotLoad.RunWhileVerifying(
                snapshot, store, BumpRevision, AuthDisabled, loading, verifying, cancellationToken);
            if (Raise is { } raise)
            {
                restored = RollForward.Finish(store, restored, raise, cancellationToken);
            }

            store.Dispose();
            Found(Founder, directory);
            return restored;
        }
        finally
        {
            // A wrong hash explains any other failure, and replaces it.
            verifying.GetAwaiter().GetResult();
        }
    }

    /// <summary>Gives a restored store the Raft state of a founding member, unless it is for a single server.</summary>
    public static void Found(ServerOptions? founder, DataDirectory directory)
    {
        if (founder is not null)
        {
            using var store = new RocksStore(StoreOptions(directory));
            Bootstrap.Found(RaftEngineSettings.Of(founder, directory.Raft, tls: null), store).GetAwaiter().GetResult();
        }
    }

    /// <summary>The options for a store that is being filled.</summary>
    public static RocksStoreOptions StoreOptions(DataDirectory directory) => StoreOptions(directory.Store);

    /// <inheritdoc cref="StoreOptions(DataDirectory)"/>
    public static RocksStoreOptions StoreOptions(string path) => new() { Directory = path, MemtableBytes = MemtableBytes };

    /// <summary>Reports the result on standard error.</summary>
    public static void Report(RestoredCounts restored, string directory)
    {
        var compacted = restored.CompactedRevision < 0 ? "never compacted" : $"compacted to {restored.CompactedRevision}";
        Console.Error.WriteLine(
            $"granary: restored revision {restored.Revision} ({compacted}): {restored.Records} records, {restored.Leases} leases, " +
            $"{restored.Users} users and {restored.Roles} roles");
        if (restored.Users > 0)
        {
            Console.Error.WriteLine(restored.IsAuthEnabled
                ? "granary: authentication is on: users keep their passwords"
                : "granary: authentication is off: every client has full access until `etcdctl auth enable`");
        }

        if (restored.Alarms > 0)
        {
            Console.Error.WriteLine($"granary: {restored.Alarms} alarms are still active: `etcdctl alarm list` shows them, and `etcdctl alarm disarm` clears them");
        }

        if (restored.Gaps > 0)
        {
            Console.Error.WriteLine($"granary: the file lacks the previous version for {restored.Gaps} changes; a read before such a change finds no key");
        }

        Console.Error.WriteLine($"granary: serve it with: granary serve --data-dir {directory}");
    }
}
