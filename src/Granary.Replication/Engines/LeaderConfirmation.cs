using Granary.Mvcc.Errors;
using Granary.Replication.Roles;

namespace Granary.Replication.Engines;

/// <summary>Confirms leadership for the reads of one term: by a round trip that they share, or by the lease if so configured.</summary>
/// <param name="ask">Returns whether a quorum, or the database, has confirmed the term after the call started.</param>
/// <param name="lost">Canceled when the term is over.</param>
public sealed class LeaderConfirmation(
    Func<CancellationToken, Task<bool>> ask, LeaderLease lease, ClusterTimes times, CancellationToken lost)
{
    private readonly SharedRounds _rounds = new(async () =>
    {
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(lost);
        deadline.CancelAfter(times.RequestTimeout);
        try
        {
            deadline.Token.ThrowIfCancellationRequested();
            EtcdException.ThrowIf(await ask(deadline.Token) ? null : EtcdError.LeaderChanged);
        }
        catch (OperationCanceledException)
        {
            // A round that has no response in time confirms nothing either. Its callers retry until their own deadlines.
            throw new EtcdException(EtcdError.LeaderChanged);
        }
    });

    /// <summary>Returns once this member is confirmed to have been the leader at some point after the call started.</summary>
    /// <exception cref="EtcdException">Leadership was lost, or could not be confirmed in time.</exception>
    public ValueTask Wait(CancellationToken cancellationToken) =>
        times.ReadsByLease && lease.Holds ? default : new ValueTask(_rounds.Join().WaitAsync(cancellationToken));
}
