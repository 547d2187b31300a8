using Granary.Client;
using Granary.Orleans.Internals;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Storage;

/// <summary>Deactivates this silo's grains whose state a recovery has replaced, so that their next call reads it again.</summary>
/// <remarks>
/// Orleans lists an activation before it reads its state, and the <see cref="RecoveryNotice"/> is committed with the new state. So every
/// activation that has read the replaced state is listed when the notice arrives. Its ETag keeps it from saving at its deactivation.
/// </remarks>
internal sealed partial class RecoveryWatch(
    IGranaryClient client, IOptions<ClusterOptions> cluster, IServiceProvider services, ILogger<RecoveryWatch> logger)
    : ILifecycleParticipant<ISiloLifecycle>, IDisposable
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan DeniedInterval = TimeSpan.FromMinutes(1);
    private static readonly DeactivationReason Reason = new(DeactivationReasonCode.ApplicationRequested, "Its state was recovered.");

    private readonly string _key = GranaryGrainStorage.PrefixOf(cluster.Value.ServiceId) + RecoveryNotice.Name;
    private readonly CancellationTokenSource _ending = new();
    private Task _watching = Task.CompletedTask;

    // The version of the last notice; 0 while there is none, and null before the first read.
    private long? _version;

    private IEnumerable<KeyValuePair<GrainId, IGrainContext>> Activations =>
        (IEnumerable<KeyValuePair<GrainId, IGrainContext>>)services.GetRequiredService(Type.GetType(OrleansInternals.ActivationsType)!);

    public static void AddTo(IServiceCollection services)
    {
        if (OrleansInternals.Activations.Check(services))
        {
            services.TryAddEnumerable(ServiceDescriptor.Singleton<ILifecycleParticipant<ISiloLifecycle>, RecoveryWatch>());
        }
    }

    // At an earlier stage, a store that shares this silo does not serve watches yet.
    public void Participate(ISiloLifecycle observer) => observer.Subscribe(
        nameof(RecoveryWatch),
        ServiceLifecycleStage.ApplicationServices,
        _ =>
        {
            _watching = Task.Run(WatchUntilEnd, CancellationToken.None);
            return Task.CompletedTask;
        },
        async _ =>
        {
            await _ending.CancelAsync();
            await _watching;
        });

    public void Dispose() => _ending.Dispose();

    [LoggerMessage(1, LogLevel.Information, "Deactivating {Grain}, because a recovery has replaced its state")]
    private static partial void LogDeactivating(ILogger logger, GrainId grain);

    [LoggerMessage(2, LogLevel.Warning, "Deactivating all grains, because this silo has missed which states a recovery has replaced")]
    private static partial void LogMissed(ILogger logger);

    [LoggerMessage(3, LogLevel.Debug, "The watch on {Key} failed; retrying: {Reason}")]
    private static partial void LogFailed(ILogger logger, string key, string reason);

    [LoggerMessage(4, LogLevel.Warning, "Grains will keep serving a state that a recovery replaces. Allow this silo's user to read {Key}.")]
    private static partial void LogDenied(ILogger logger, string key);

    private async Task WatchUntilEnd()
    {
        var ending = _ending.Token;
        var wasDenied = false;
        while (!ending.IsCancellationRequested)
        {
            try
            {
                await Watch(ending);
            }
            catch (Exception exception)
            {
                var isDenied = exception is GranaryException { StatusCode: StatusCode.PermissionDenied };
                if (isDenied && !wasDenied)
                {
                    LogDenied(logger, _key);
                }

                wasDenied |= isDenied;
                LogFailed(logger, _key, exception.Message);
                await Task.Delay(isDenied ? DeniedInterval : RetryInterval, ending).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    private async Task Watch(CancellationToken cancellationToken)
    {
        var current = await client.RangeAsync(_key, cancellationToken: cancellationToken);
        Apply(current.KeyValues.SingleOrDefault());
        await foreach (var update in client.WatchAsync(_key, new WatchOptions { StartRevision = current.Revision + 1 }, cancellationToken))
        {
            foreach (var change in update.Events)
            {
                Apply(change.IsDeletion ? null : change.KeyValue);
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
            foreach (var (_, activation) in Activations.Where(static one => one.Value is not ISystemTarget))
            {
                activation.Deactivate(Reason);
            }

            return;
        }

        var find = (Func<GrainId, IGrainContext?>)Delegate.CreateDelegate(typeof(Func<GrainId, IGrainContext?>), Activations, "FindTarget");
        foreach (var id in RecoveryNotice.GrainIdsIn(notice.Value.ToString()))
        {
            if (GrainId.TryParse(id, out var grain) && find(grain) is { } activation and not ISystemTarget)
            {
                LogDeactivating(logger, grain);
                activation.Deactivate(Reason);
            }
        }
    }
}
