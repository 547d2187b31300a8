using Granary.Client;
using Granary.Platform;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Storage;

/// <summary>Deactivates this silo's grains whose state a recovery, a correction or an update has replaced.</summary>
/// <remarks>
/// Orleans lists an activation before it reads its state, and the <see cref="RecoveryNotice"/> is committed with the new state. So every
/// activation that has read the replaced state is listed when the notice arrives. Its ETag keeps it from saving at its deactivation.
/// The watch also notices a reset of the store in a silo that reads no queue.
/// </remarks>
internal sealed partial class RecoveryWatch(
    IGranaryClient client, IOptions<ClusterOptions> cluster, StoreResets resets, ILogger<RecoveryWatch> logger)
    : SiloWorker
{
    private static readonly DeactivationReason Reason = new(DeactivationReasonCode.ApplicationRequested, "Its state was recovered.");

    private readonly string _key = OrleansKeys.Storage(cluster.Value.ServiceId) + RecoveryNotice.Name;

    // An update may replace a million states.
    private readonly MessageThrottle _reports = new(TimeProvider.System, TimeSpan.FromSeconds(1));

    // That of the first read; null if it has succeeded.
    private readonly TaskCompletionSource<Exception?> _firstFailure = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // The version of the last notice; 0 while there is none, and null before the first read.
    private long? _version;

    /// <summary>The revision of the last notice that this silo has acted on.</summary>
    public long Revision { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    public static void AddTo(IServiceCollection services)
    {
        StoreResets.AddTo(services);
        services.TryAddSingleton<RecoveryWatch>();
        services.TryAddEnumerable(ServiceDescriptor.Singleton<ILifecycleParticipant<ISiloLifecycle>, RecoveryWatch>(
            static silo => silo.GetRequiredService<RecoveryWatch>()));
    }

    public override void Participate(ISiloLifecycle lifecycle) => StartStep.WatchRecoveries.Run(lifecycle, Start, End);

    [LoggerMessage(1, LogLevel.Information, "Deactivating {Grain}, because its state has been replaced")]
    private static partial void LogDeactivating(ILogger logger, GrainId grain);

    [LoggerMessage(2, LogLevel.Warning, "Deactivating all grains, because this silo has missed which states a recovery has replaced")]
    private static partial void LogMissed(ILogger logger);

    [LoggerMessage(3, LogLevel.Debug, "The watch on {Key} failed; retrying: {Reason}")]
    private static partial void LogFailed(ILogger logger, string key, string reason);

    private async Task Start(CancellationToken cancellationToken)
    {
        await Begin(WatchUntil);
        if (await _firstFailure.Task.WaitAsync(cancellationToken) is GranaryException { StatusCode: StatusCode.PermissionDenied } denied)
        {
            await End(cancellationToken);
            throw new OrleansConfigurationException(
                $"The silo's user may not read {_key}, so grains would keep a state that a recovery replaces. Grant that.", denied);
        }
    }

    private Task WatchUntil(CancellationToken stopping)
    {
        var epoch = resets.Epoch;
        return new WorkerLoop(Report).Run(WatchEpoch, stopping);

        Task WatchEpoch(CancellationToken cancellationToken)
        {
            // A reset has deactivated all grains, and the versions of the notice start again.
            _version = epoch.HasEnded ? null : _version;
            epoch = resets.Epoch;
            return Watch(epoch, cancellationToken);
        }

        void Report(Exception failure)
        {
            _firstFailure.TrySetResult(failure);
            LogFailed(logger, _key, failure.Message);
        }
    }

    private async Task Watch(StoreEpoch epoch, CancellationToken cancellationToken)
    {
        var current = await epoch.Read(client, _key, options: null, cancellationToken);
        _firstFailure.TrySetResult(null);
        Apply(current.KeyValues.SingleOrDefault());
        Revision = current.Revision;
        await foreach (var update in epoch.Watch(client, _key, current.Revision, excludesDeletions: false, cancellationToken))
        {
            foreach (var change in update.Events)
            {
                Apply(change.IsDeletion ? null : change.KeyValue);
                Revision = change.Revision;
            }
        }
    }

    private void Apply(KeyValue? notice)
    {
        var known = _version;
        _version = notice?.Version ?? 0;
        if (notice is null || notice.Version == known)
        {
            return;
        }

        if (notice.Version > known + 1)
        {
            LogMissed(logger);
            resets.DeactivateAll();
            return;
        }

        var find = (Func<GrainId, IGrainContext?>)Delegate.CreateDelegate(
            typeof(Func<GrainId, IGrainContext?>), resets.Activations, "FindTarget");
        foreach (var id in RecoveryNotice.GrainIdsIn(notice.Value.ToString()))
        {
            if (GrainId.TryParse(id, out var grain) && find(grain) is { } activation and not ISystemTarget)
            {
                if (_reports.TryPass())
                {
                    LogDeactivating(logger, grain);
                }

                activation.Deactivate(Reason);
            }
        }
    }
}
