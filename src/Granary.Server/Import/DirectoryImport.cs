using Granary.Client;
using Granary.Client.Connections;
using Granary.Protos;
using Granary.Server.Commands;
using Granary.Snapshots;
using Granary.Snapshots.Ordering;
using Granary.Storage.Copies;
using Granary.Storage.Stores.Rocks;

namespace Granary.Server.Import;

/// <summary>
/// Creates a data directory from a running server. Keys and changes are copied with calls that can resume after a lost connection. But etcd
/// blocks its writers while it sends a long history that way, so a snapshot is then tried first. If there are users, a snapshot is required,
/// because nothing else contains their password hashes.
/// </summary>
internal sealed class DirectoryImport(RemoteServer from, NewDataDirectory made, bool asSnapshot, bool authDisabled, TimeProvider time)
{
    private const int Attempts = 5;

    // About as many revisions as etcd sends in a few seconds.
    private const long LongHistory = 50_000;

    /// <exception cref="GranaryException">The server returned an error, or cannot be reached.</exception>
    /// <exception cref="SnapshotRefusedException">The directory's content cannot be restored as it is.</exception>
    public async Task<RestoredCounts> Run(IWorkProgress progress, CancellationToken cancellationToken)
    {
        var snapshot = new SnapshotDownload(from, made.Download, time);
        if (asSnapshot || await HasUsersOrRoles(cancellationToken))
        {
            await snapshot.Run(progress, cancellationToken);
            return LoadSnapshot();
        }

        if (await HasLongHistory(cancellationToken) && await snapshot.TryOnce(progress, cancellationToken))
        {
            return LoadSnapshot();
        }

        for (var attempt = 1; ; attempt++)
        {
            try
            {
                using var store = new RocksStore(Restore.StoreOptions(made.Unfinished));
                using var load = new CopyLoad(store, new TemporarySpace(made.Unfinished.Path));
                return await StateCopy.Run(from, load, progress, time, cancellationToken);
            }
            catch (SourceCompactedException exception) when (attempt < Attempts)
            {
                Console.Error.WriteLine($"granary: {exception.Message}; the import starts again");
                Directory.Delete(made.Unfinished.Store, recursive: true);
            }
        }

        RestoredCounts LoadSnapshot() =>
            new Restore(made.Download, SkipHashCheck: false, authDisabled).Into(made.Unfinished, progress, cancellationToken);
    }

    private async Task<bool> HasLongHistory(CancellationToken cancellationToken)
    {
        var compacted = await CompactedRevision.Find(from, cancellationToken);
        var (revision, _) = await KeyPages.Count(from, cancellationToken);
        return revision - compacted > LongHistory;
    }

    private async Task<bool> HasUsersOrRoles(CancellationToken cancellationToken) =>
        (await from.Calls.Invoke(UnaryMethods.UserList, new AuthUserListRequest(), cancellationToken)).Users.Count > 0
        || (await from.Calls.Invoke(UnaryMethods.RoleList, new AuthRoleListRequest(), cancellationToken)).Roles.Count > 0;
}
