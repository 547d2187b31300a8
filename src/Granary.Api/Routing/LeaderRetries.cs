using Granary.Grains.KeyRanges;
using Granary.Mvcc.Errors;
using Granary.Replication.Roles;

namespace Granary.Api.Routing;

/// <summary>Makes idempotent calls on the leader. If its term ends meanwhile, a call is retried on the next leader.</summary>
internal sealed class LeaderRetries(ILeadership leadership, LeaderResponses responses, ApiOptions options)
{
    /// <exception cref="EtcdException">The call was rejected, or no leader was available in time.</exception>
    public async Task<T> Call<T>(Func<Leader, ValueTask<T>> call, CancellationToken cancellationToken)
    {
        ForwardedWrites.Untag();
        var start = options.Time.GetTimestamp();
        while (true)
        {
            var leader = await leadership.WaitForLeader(cancellationToken);
            try
            {
                return await responses.CallIdempotent(leader, call);
            }
            catch (EtcdException exception) when (LeaderResponses.MayBeLeaderChange(exception, leader) && IsInTime(start))
            {
                await responses.Pause(leader, cancellationToken);
            }
        }
    }

    private bool IsInTime(long start) => options.Time.GetElapsedTime(start) < options.WriteTimeout;
}
