using Granary.Client;
using Granary.Orleans.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Queues.Agent;

/// <summary>Removes the agents of dead silos from the <c>PubSubStore</c>, if that is in this store.</summary>
/// <remarks>
/// Orleans removes them only from a stream that is used again, so a killed silo would leave a key for each of its other streams. The silo
/// that reads the first queue runs the sweep.
/// </remarks>
internal sealed partial class ProducerSweep(QueueServices services, ProducerRegistry registry, IServiceProvider host)
{
    private const string StateSuffix = "/state";

    // A sweep reads the state of every stream, so it pauses after each page.
    private static readonly TimeSpan PageInterval = TimeSpan.FromMilliseconds(50);
    private static readonly RangeOptions Page = new() { Limit = 100, KeysOnly = true, OmitsCount = true };

    private readonly IClusterMembershipService _membership = host.GetRequiredService<IClusterMembershipService>();

    /// <summary>Sweeps once, and again after each change of the membership.</summary>
    public async Task Run(CancellationToken cancellationToken)
    {
        var interval = host.GetRequiredService<IOptionsMonitor<StreamPullingAgentOptions>>().Get(services.Name).StreamInactivityPeriod;
        MembershipVersion? swept = null;
        while (true)
        {
            await Task.Delay(TimeSpan.FromTicks(Math.Min(interval.Ticks, TimeSpan.TicksPerHour)), cancellationToken);
            var version = _membership.CurrentSnapshot.Version;
            try
            {
                await (version == swept ? Task.CompletedTask : Sweep(cancellationToken));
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

    private async Task Sweep(CancellationToken cancellationToken)
    {
        var serviceId = host.GetRequiredService<IOptions<ClusterOptions>>().Value.ServiceId;
        var prefix = $"{GranaryGrainStorage.PrefixOf(serviceId)}{Uri.EscapeDataString(registry.StorageName)}/{ProducerRegistry.StateName}/";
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
                await Task.WhenAll(gone.Select(one => registry.Remove(one.Stream, one.Producer, cancellationToken)));
            }

            rest = KeyRange.Between(last.Key.Successor(), rest.End);
            await Task.Delay(PageInterval, cancellationToken);
        }
    }

    private bool IsGone(GrainId producer) => SystemTargetGrainId.TryParse(producer, out var agent)
        && _membership.CurrentSnapshot.GetSiloStatus(agent.GetSiloAddress()) is SiloStatus.Dead or SiloStatus.None;
}
