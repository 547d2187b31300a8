using Granary.Backup.Targets;
using Granary.Hosting.Lifetime;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Wire;

namespace Granary.Hosting.NamedStores.Administration;

/// <summary>Keeps a declaration from replacing a lost store with an empty one. A restored cluster has no catalog that could tell.</summary>
internal static class ForeignBackups
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(15);

    /// <exception cref="Mvcc.Errors.EtcdException">The name has backups, but none of this cluster's stores; or that is unknown.</exception>
    public static async Task RequireNone(BackupUrl backup, string name, ClusterState state, CancellationToken cancellationToken)
    {
        var url = backup.OfStore(name);
        var known = state.Stores.Select(static store => store.Id).Concat(state.PurgedStores).Select(static id => $"{id:x16}").ToHashSet();
        var otherwise = $"For an empty store, run `granary store create {name}` without --or-set";
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(Timeout);
        var expired = deadline.Token;
        try
        {
            if (await OwnThread.Run(() => HasOnlyOthers(url, known, expired)).WaitAsync(expired))
            {
                throw CatalogErrors.Refused(
                    $"the store {name} has a backup from another cluster, such as a lost one: " +
                    $"restore it with `granary store create {name} --from {url}`. {otherwise}");
            }
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException or OperationCanceledException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var reason = exception is OperationCanceledException ? "no response" : exception.Message;
            throw CatalogErrors.Refused($"cannot check {url} for a backup of the store ({reason}). {otherwise}");
        }
    }

    private static bool HasOnlyOthers(BackupUrl url, HashSet<string> known, CancellationToken cancellationToken)
    {
        using var target = url.Open();
        var folders = target.List(folder: "", after: "", cancellationToken).Select(static one => one.Name.Split('/')[0]).ToHashSet();
        return folders.Count > 0 && !folders.Overlaps(known);
    }
}
