using Granary.Mvcc.Auth;
using Granary.Replication.Commits;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;

namespace Granary.Hosting.Engines;

/// <summary>Raises the revision after a forced recovery. It precedes the first client, and is repeated until it is in the log.</summary>
internal sealed class RecoveryBump(long revision, Replica replica, ICommitLog log) : IHostedService
{
    public Task StartAsync(CancellationToken cancellationToken) => replica.State.Revision < revision
        ? log.Administer(new RevisionBumpRecord(revision), Caller.Server).WaitAsync(cancellationToken)
        : Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}
