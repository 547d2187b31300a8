using Granary.Client;
using Granary.Orleans.Queues.Subscribers;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Queues.Readers;

/// <summary>Removes the pulling agents of earlier releases from the <c>PubSubStore</c>, if that is in this store.</summary>
/// <remarks>A killed silo has left a key for each of its streams. The silo that reads the first queue runs the sweep.</remarks>
internal sealed partial class ProducerSweep(QueueServices services, SubscriptionLookup subscriptions, IServiceProvider host)
{
    private const string StateSuffix = "/state";

    // A sweep reads the state of every stream, so it pauses after each page.
    private static readonly TimeSpan PageInterval = TimeSpan.FromMilliseconds(50);
    private static readonly RangeOptions Page = new() { Limit = 100, KeysOnly = true, OmitsCount = true };

    private readonly IClusterMembershipService _membership = host.GetRequiredService<IClusterMembershipService>();

    /// <summary>Sweeps after each change of the membership, until it finds no agent that is alive.</summary>
    public async Task Run(CancellationToken cancellationToken)
    {
        var interval = host.GetRequiredService<IOptionsMonitor<StreamPullingAgentOptions>>().Get(services.Name).StreamInactivityPeriod;
        MembershipVersion? swept = null;
        for (var hasAgents = true; hasAgents;)
        {
            await Task.Delay(TimeSpan.FromTicks(Math.Min(interval.Ticks, TimeSpan.TicksPerMinute)), cancellationToken);
            var version = _membership.CurrentSnapshot.Version;
            try
            {
                hasAgents = version == swept || await Sweep(cancellationToken);
                swept = version;
            }
            catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
            {
                LogFailed(services.Logger, services.Name, exception.Message);
            }
        }
    }

    [LoggerMessage(12, LogLevel.Warning, "Cannot remove the dead silos of '{Provider}' from the PubSubStore; retrying: {Reason}")]
    private static partial void LogFailed(ILogger logger, string provider, string reason);

    // Returns whether an agent has stayed.
    private async Task<bool> Sweep(CancellationToken cancellationToken)
    {
        var registry = subscriptions.PubSub;
        var hasAgents = false;
        var serviceId = host.GetRequiredService<IOptions<ClusterOptions>>().Value.ServiceId;
        var prefix = $"{OrleansKeys.Storage(serviceId)}{Uri.EscapeDataString(registry.StorageName)}/{PubSubRecords.StateName}/";
        var rest = KeyRange.Prefix(prefix + registry.GrainIdPrefix);
        while (await services.Client.RangeAsync(rest, Page, cancellationToken) is { KeyValues: [.., var last] states })
        {
            var grains = states.Select(static state => state.Key.ToString())
                .Where(static key => key.EndsWith(StateSuffix, StringComparison.Ordinal))
                .Select(key => GrainId.Parse(key[prefix.Length..^StateSuffix.Length]));
            var producers = (await Task.WhenAll(grains.Select(registry.ProducersOf))).SelectMany(static ofStream => ofStream).ToList();
            if (producers.Exists(one => IsGone(one.Producer)))
            {
                // A silo is in the table before it registers, so one that is unknown after this has been removed from there.
                await _membership.Refresh(cancellationToken: cancellationToken);
                var gone = producers.Where(one => IsGone(one.Producer));
                await Task.WhenAll(gone.Select(one => registry.RemoveProducer(one.Stream, one.Producer, cancellationToken)));
            }

            hasAgents |= producers.Exists(one => !IsGone(one.Producer));
            rest = KeyRange.Between(last.Key.Successor(), rest.End);
            await Task.Delay(PageInterval, cancellationToken);
        }

        return hasAgents;
    }

    private bool IsGone(GrainId producer) => SystemTargetGrainId.TryParse(producer, out var agent)
        && _membership.CurrentSnapshot.GetSiloStatus(agent.GetSiloAddress()) is SiloStatus.Dead or SiloStatus.None;
}
