using Granary.Platform;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Metadata;
using Orleans.Providers;
using Orleans.Providers.Streams.Common;
using Orleans.Runtime;

namespace Granary.Orleans.Queues.Agent;

/// <summary>Pauses a silo's queues while any of <see cref="GranaryQueueOptions.RequiredSubscribers"/> is missing. Thread-safe.</summary>
/// <remarks>
/// Orleans knows only the implicit subscribers of running silos, and a pulling agent caches each stream's subscribers. So an agent that has
/// run during such an outage must delete no more items, and is restarted when the class returns.
/// </remarks>
internal sealed partial class RequiredSubscribers(QueueServices queues, IServiceProvider services)
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);

    private readonly ISiloStatusOracle _status = services.GetRequiredService<ISiloStatusOracle>();
    private readonly IClusterManifestProvider _manifests = services.GetRequiredService<IClusterManifestProvider>();
    private readonly MessageThrottle _warnings = new(TimeProvider.System, TimeSpan.FromMinutes(1));
    private readonly Lock _gate = new();
    private ClusterManifest? _checked;
    private string[] _missing = [];
    private long _outages;
    private Task _restarting = Task.CompletedTask;

    /// <summary>Identifies the period in which every class has been in the cluster without a gap; null while one is missing.</summary>
    public long? CurrentPeriod()
    {
        if (queues.Options.RequiredSubscribers.Count == 0)
        {
            return 0;
        }

        lock (_gate)
        {
            var manifest = _manifests.Current;
            if (manifest != _checked)
            {
                // Versions between two checks are not observed, so only a silo that is in both guarantees that there was no gap.
                var remaining = manifest.Silos.Where(silo => _checked?.Silos.ContainsKey(silo.Key) == true);
                _outages += MissingFrom(remaining).Length > 0 ? 1 : 0;
                _missing = MissingFrom(manifest.Silos);
                _checked = manifest;
            }

            return _missing.Length == 0 ? _outages : null;
        }
    }

    /// <summary>Restarts the agents if no class is missing. A receiver of an earlier period calls it in place of each read.</summary>
    public void TryResume()
    {
        lock (_gate)
        {
            if (CurrentPeriod() is not null)
            {
                _restarting = _restarting.IsCompleted ? Task.Run(RestartAgents) : _restarting;
            }
            else if (_warnings.TryPass())
            {
                LogMissing(queues.Logger, queues.Name, _missing);
            }
        }
    }

    [LoggerMessage(
        5,
        LogLevel.Warning,
        "The items of '{Provider}' wait, because no silo has {Classes}. Start one, or correct GranaryQueueOptions.RequiredSubscribers.")]
    private static partial void LogMissing(ILogger logger, string provider, string[] classes);

    [LoggerMessage(6, LogLevel.Warning, "The command {Command} for the queues of '{Provider}' has failed.")]
    private static partial void LogFailed(ILogger logger, Exception exception, PersistentStreamProviderCommand command, string provider);

    private string[] MissingFrom(IEnumerable<KeyValuePair<SiloAddress, GrainManifest>> silos)
    {
        var names = silos.Select(static silo => silo.Value).Append(_manifests.LocalGrainManifest)
            .SelectMany(static manifest => manifest.Grains.Values)
            .SelectMany(static grain => grain.Properties)
            .Where(static property => property.Key is WellKnownGrainTypeProperties.TypeName or WellKnownGrainTypeProperties.FullTypeName)
            .Select(static property => property.Value);
        return [.. queues.Options.RequiredSubscribers.Where(name => !names.Contains(name))];
    }

    // Orleans discards a waiting command when any other arrives, and stopped agents leave no receiver that would retry.
    private async Task RestartAgents()
    {
        await Execute(PersistentStreamProviderCommand.StopAgents);
        while (!_status.CurrentStatus.IsTerminating())
        {
            await Execute(PersistentStreamProviderCommand.StartAgents);
            if (await Execute(PersistentStreamProviderCommand.GetAgentsState) is StreamLifecycleOptions.RunState.AgentsStarted)
            {
                return;
            }

            await Task.Delay(RetryInterval);
        }
    }

    private async Task<object?> Execute(PersistentStreamProviderCommand command)
    {
        try
        {
            return await services.GetRequiredKeyedService<IControllable>(queues.Name).ExecuteCommand((int)command, arg: null);
        }
        catch (Exception exception)
        {
            LogFailed(queues.Logger, exception, command, queues.Name);
            return null;
        }
    }
}
