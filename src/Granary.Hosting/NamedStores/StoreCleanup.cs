using Granary.Hosting.Lifetime;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Wire;
using Granary.Replication.Roles;

namespace Granary.Hosting.NamedStores;

/// <summary>Purges deleted stores when their time is up, and deletes this member's files that the catalog has released.</summary>
internal sealed class StoreCleanup(StoreEnvironment environment)
{
    private static readonly TimeSpan SweepInterval = TimeSpan.FromMinutes(1);

    private readonly LastSeen _swept = new();
    private long _sweptSequence;

    public Task Running { get; private set; } = Task.CompletedTask;

    public void RequestSweep() => _swept.Forget();

    /// <summary>Returns whether the caller should call again soon, because there may be files that expire.</summary>
    /// <param name="inUse">The stores that have a runner.</param>
    public bool StartIfDue(ClusterState state, ICollection<ulong> inUse, CancellationToken stopping)
    {
        // Only one member's clock decides.
        var mustPurge = environment.Catalog.IsLeader && state.Stores.Any(IsExpired);
        var hasFiles = environment.Directories.Exists;
        var mustSweep = hasFiles && (state.Sequence != _sweptSequence || !_swept.IsWithin(SweepInterval));
        if (Running.IsCompleted && (mustPurge || mustSweep))
        {
            _sweptSequence = state.Sequence;
            _swept.Mark();
            Running = Run(mustPurge, inUse, stopping);
        }

        return hasFiles;
    }

    private static bool IsExpired(StoreRow store) => store.IsDeleted() && store.PurgeAt <= DateTime.UtcNow.Ticks;

    private async Task Run(bool mustPurge, ICollection<ulong> inUse, CancellationToken stopping)
    {
        if (mustPurge)
        {
            // The next review repeats a purge that has failed.
            Task purge = environment.Catalog.Change(static edit => edit.Purge(IsExpired), stopping);
            await purge.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        await OwnThread.Run(() => environment.Directories.Sweep(environment.Catalog, inUse));
    }
}
