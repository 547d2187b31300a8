using Orleans.Runtime;

namespace Granary.Grains.Replication;

/// <summary>Queries the replicas of silos, any of which may be dead or slow.</summary>
public sealed class OtherReplicas(IGrainFactory grains)
{
    /// <summary>Returns the response of a silo's replica, or the type's default value if it does not respond in time.</summary>
    /// <param name="silo">The silo's address.</param>
    /// <param name="ask">Makes the call.</param>
    /// <param name="timeout">The timeout for the response.</param>
    /// <param name="cancellationToken">A token that cancels the call.</param>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    public async Task<T?> Ask<T>(string silo, Func<IReplicaGrain, CancellationToken, ValueTask<T>> ask, TimeSpan timeout, CancellationToken cancellationToken)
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
}
