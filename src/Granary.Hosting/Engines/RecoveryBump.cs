using Granary.Mvcc.Auth;
using Granary.Replication.Commits;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;

namespace Granary.Hosting.Engines;

/// <summary>Raises the revision after a forced recovery. It precedes the first client, and is repeated until it is in the log.</summary>
internal sealed class RecoveryBump(long revision, Replica replica, ICommitLog log) : IHostedService
{
    /// <summary>The revision that this member's last forced recovery has stored; 0 if it has had none.</summary>
    public long Revision => revision;

    /// <param name="revision">The revision to continue at; 0 if the store was not recovered.</param>
    public static Task Append(long revision, Replica replica, ICommitLog log) => revision > 0 && replica.State.CompactedRevision < revision
        ? log.Administer(new RevisionBumpRecord(revision), Caller.Server)
        : Task.CompletedTask;

    public Task StartAsync(CancellationToken cancellationToken) => Append(revision, replica, log).WaitAsync(cancellationToken);

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}
