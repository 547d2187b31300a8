using Granary.Mvcc.Errors;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Scans;

namespace Granary.Grains.Maintenance;

/// <summary>
/// Runs the operations that scan this member's whole store, one at a time and concurrently with requests. It is not a grain, because they can take longer
/// than a grain call may.
/// </summary>
public sealed class ReplicaMaintenance(Replica replica) : IDisposable
{
    private readonly SemaphoreSlim _turn = new(1);

    /// <summary>Computes the checksum of the key-values at a revision; 0 means the current one.</summary>
    /// <returns>The checksum, the revision that it covers, and the state from which it was read.</returns>
    /// <exception cref="EtcdException">The revision is compacted or in the future.</exception>
    public async Task<(uint Hash, long Revision, ReplicaState State)> Hash(long requested, CancellationToken cancellationToken)
    {
        using var view = replica.View();
        var revision = requested == 0 ? view.Revision : Math.Max(requested, 1);
        EtcdException.ThrowIf(revision > view.Revision ? EtcdError.FutureRevision : revision < view.CompactedRevision ? EtcdError.Compacted : null);
        return (await InTurn(() => StateHash.Of(view, revision, cancellationToken), cancellationToken), revision, view.State);
    }

    public void Dispose() => _turn.Dispose();

    private async Task<T> InTurn<T>(Func<T> work, CancellationToken cancellationToken)
    {
        await _turn.WaitAsync(cancellationToken);
        try
        {
            return await ScanThreads.Bulk.Run(work, cancellationToken);
        }
        finally
        {
            _turn.Release();
        }
    }
}
