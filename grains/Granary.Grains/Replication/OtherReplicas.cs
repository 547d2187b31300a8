using Granary.Grains.Placement;
using Orleans.Runtime;

namespace Granary.Grains.Replication;

/// <summary>Queries the replicas of silos, any of which may be dead or slow.</summary>
public sealed class OtherReplicas(StoreGrainFactory grains)
{
    /// <summary>Returns the response of a silo's replica, or the type's default value if it does not respond in time.</summary>
    /// <param name="silo">The silo's address.</param>
    /// <param name="ask">Makes the call.</param>
    /// <param name="timeout">The timeout for the response.</param>
    /// <param name="cancellationToken">A token that cancels the call.</param>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    public async Task<T?> Invoke<T>(
        string silo, Func<IReplicaGrain, CancellationToken, ValueTask<T>> ask, TimeSpan timeout, CancellationToken cancellationToken)
    {
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(timeout);
        try
        {
            return await ask(grains.GetGrain<IReplicaGrain>(silo), deadline.Token).AsTask().WaitAsync(deadline.Token);
        }
        catch (Exception exception) when (exception is OrleansException or TimeoutException or OperationCanceledException && !cancellationToken.IsCancellationRequested)
        {
            return default;
        }
    }

    /// <summary>Whether a silo responds in time.</summary>
    /// <exception cref="OperationCanceledException">The token was canceled. No other failure is thrown.</exception>
    public async Task<bool> Responds(string silo, TimeSpan timeout, CancellationToken cancellationToken)
    {
        // The call is not canceled, because Orleans would queue each cancellation for as long as the member is down.
        var probe = Invoke(
            silo, static async (replica, _) => await replica.AppliedIndex(CancellationToken.None) >= 0, timeout, cancellationToken);
        await ((Task)probe).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellationToken.ThrowIfCancellationRequested();
        return probe.IsCompletedSuccessfully && await probe;
    }
}
