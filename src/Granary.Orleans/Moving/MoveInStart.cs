using Granary.Client;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Moving;

/// <summary>Lets a silo join only if no old silo is serving, and copies the reminders before the reminder service reads them.</summary>
internal sealed partial class MoveInStart(
    GranaryMoveOptions options,
    IGranaryClient client,
    MoveKeys keys,
    MovedStorages storages,
    ServingSilos silos,
    ReminderCopy reminders,
    IOptions<ClusterMembershipOptions> membership,
    ILogger<MoveInStart> logger) : ILifecycleParticipant<ISiloLifecycle>, IDisposable
{
    /// <summary>By this stage, the rows of a killed predecessor and of a restored store's silos have been retired.</summary>
    public const int Stage = ServiceLifecycleStage.RuntimeStorageServices + 1;

    private readonly CancellationTokenSource _stopping = new();
    private Task _monitoring = Task.CompletedTask;

    public void Participate(ISiloLifecycle lifecycle)
    {
        storages.RequireSome();
        lifecycle.Subscribe(nameof(MoveInStart), Stage, Start, Stop);
    }

    public void Dispose() => _stopping.Dispose();

    [LoggerMessage(
        1,
        LogLevel.Critical,
        "Old silos are running: {Silos}. Grains are activated twice, and what the old silos save is lost. Stop them.")]
    private static partial void LogOldSilos(ILogger logger, List<SiloAddress> silos);

    [LoggerMessage(2, LogLevel.Warning, "Cannot check the old membership table for running silos: {Reason}")]
    private static partial void LogUnchecked(ILogger logger, string reason);

    private async Task Start(CancellationToken cancellationToken)
    {
        var retryTime = membership.Value.MaxJoinAttemptTime;
        await StartRetries.Run(() => Prepare(cancellationToken), StartRetries.IsOutage, retryTime, logger, cancellationToken);
        _monitoring = options.IsRehearsal ? _monitoring : Task.Run(MonitorOldSilos, CancellationToken.None);
    }

    private async Task Stop(CancellationToken cancellationToken)
    {
        await _stopping.CancelAsync();
        await _monitoring.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task<bool> Prepare(CancellationToken cancellationToken)
    {
        // A new silo records the phase before it serves. So if that is missing after this read, these silos use the old providers.
        var inGranary = await silos.InGranary(cancellationToken);
        var phase = await client.GetAsync(keys.Phase, cancellationToken);
        var expected = options.IsRehearsal ? MoveKeys.Rehearsal : MoveKeys.MovedIn;
        if (phase is null)
        {
            silos.Refuse(inGranary);
            silos.Refuse(options.IsRehearsal ? [] : await FindOldSilos(cancellationToken));
            var recording = client.Txn().If(When.IsMissing(keys.Phase)).Then(Op.Put(keys.Phase, expected)).Else(Op.Range(keys.Phase));
            var recorded = await recording.CommitAsync(cancellationToken);
            RequirePhase(recorded.HasSucceeded ? expected : recorded.Results[0].Range!.KeyValues[0].Value.ToString(), expected);
        }
        else
        {
            RequirePhase(phase.Value.ToString(), expected);
            silos.Refuse(options.IsRehearsal ? [] : await TryFindOldSilos(cancellationToken));
        }

        await reminders.CopyIn(cancellationToken);
        return true;
    }

    private static void RequirePhase(string phase, string expected)
    {
        if (phase != expected)
        {
            throw new OrleansConfigurationException(phase switch
            {
                MoveKeys.Rehearsal => "This store has been used for a rehearsal, so its states are outdated. Move into an empty store.",
                MoveKeys.MovedBack => "The application has left this store, so its states are outdated. Move into an empty store.",
                _ => "The application has already moved into this store. Rehearse with an empty store.",
            });
        }
    }

    private async Task MonitorOldSilos()
    {
        using var timer = new PeriodicTimer(membership.Value.IAmAliveTablePublishTimeout);
        while (await timer.WaitForNextTickAsync(_stopping.Token))
        {
            if (await TryFindOldSilos(_stopping.Token) is [_, ..] serving)
            {
                LogOldSilos(logger, serving);
            }
        }
    }

    private async Task<List<SiloAddress>> FindOldSilos(CancellationToken cancellationToken)
    {
        try
        {
            return await silos.InOldTable(cancellationToken);
        }
        catch (Exception failure) when (failure is not (GranaryException or OperationCanceledException))
        {
            throw new OrleansConfigurationException(
                "Cannot read the old membership table, which shows whether old silos are running. Check its connection and the " +
                $"ClusterId, or remove the old clustering provider to skip this check. {failure.Message}",
                failure);
        }
    }

    // Once the move has begun, an outage of the old store must not stop the grains that have moved.
    private async Task<List<SiloAddress>> TryFindOldSilos(CancellationToken cancellationToken)
    {
        try
        {
            return await silos.InOldTable(cancellationToken);
        }
        catch (Exception failure) when (!cancellationToken.IsCancellationRequested)
        {
            LogUnchecked(logger, failure.Message);
            return [];
        }
    }
}
