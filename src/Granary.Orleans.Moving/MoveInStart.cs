using Granary.Client;
using Granary.Orleans.Moving.Phases;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Moving;

/// <summary>Lets a silo join only if Granary will serve the newest data, and copies the reminders before Orleans reads them.</summary>
/// <remarks>Silos start concurrently. Each records its decision in one txn, and decides again if another has been faster.</remarks>
internal sealed partial class MoveInStart(
    GranaryMoveOptions options,
    IGranaryClient client,
    MoveKeys keys,
    MovedStorages storages,
    StartVerdicts verdicts,
    MoveObstacles obstacles,
    OldStoreChanges changes,
    ServingSilos silos,
    OldSiloMonitor monitor,
    ReminderCopy reminders,
    IOptions<ClusterMembershipOptions> membership,
    ILogger<MoveInStart> logger) : SiloWorker
{
    /// <summary>Whether this silo has been admitted, so that it may move states.</summary>
    public bool HasStarted { get; private set; }

    public override void Participate(ISiloLifecycle lifecycle)
    {
        MoveObstacles.Refuse([.. obstacles.OfProviders(), .. obstacles.OfSerializers()]);
        StartStep.CheckMove.Run(lifecycle, Start, Stop);
    }

    [LoggerMessage(3, LogLevel.Warning, "Attempt {Attempt} of the move has deleted the outdated data in Granary: {Providers}.")]
    private static partial void LogStartedOver(ILogger logger, int attempt, string providers);

    private async Task Start(CancellationToken cancellationToken)
    {
        var retryTime = membership.Value.MaxJoinAttemptTime;
        await StartRetries.Run(() => Prepare(cancellationToken), logger, retryTime, cancellationToken, waitsForRoom: false);
        HasStarted = true;
        if (!options.IsRehearsal)
        {
            await Begin(monitor.Run);
        }
    }

    private Task Stop(CancellationToken cancellationToken) => Task.WhenAll(End(cancellationToken), reminders.Stop(cancellationToken));

    private async Task Prepare(CancellationToken cancellationToken)
    {
        OldStoreView? view;
        do
        {
            view = await TryAdmit(cancellationToken);
        }
        while (view is null);

        await reminders.CopyIn(view.Reminders, cancellationToken);
    }

    // Returns null if another start has changed the record meanwhile.
    private async Task<OldStoreView?> TryAdmit(CancellationToken cancellationToken)
    {
        // A new silo is recorded before it serves. So if the record is missing after this read, these silos use the old providers.
        var inGranary = await silos.InGranary(cancellationToken);
        var progress = await MoveProgress.Read(client, keys, cancellationToken);
        var role = options.IsRehearsal ? ProviderRole.Rehearsal : ProviderRole.MoveIn;
        var providers = await verdicts.Judge(progress, role, storages.AllData, cancellationToken);
        var isCutOver = providers.Exists(static one => one.Verdict is Verdict.Begin or Verdict.Choose or Verdict.StartOver);
        silos.Refuse(isCutOver ? inGranary : []);
        var view = options.IsRehearsal ? new OldStoreView() : await InspectOldStore(progress, providers, isCutOver, inGranary is [_, ..]);
        var decision = new MoveInDecision(options, keys, progress, providers, view);
        if (decision.Refusal is { } refusal)
        {
            var isCurrent = (await client.Txn().If(progress.Unchanged).CommitAsync(cancellationToken)).HasSucceeded;
            return isCurrent ? throw new OrleansConfigurationException(refusal) : null;
        }

        if (isCutOver || decision.Discarded is [_, ..])
        {
            silos.Refuse(inGranary);
            MoveObstacles.Refuse(await obstacles.OfCutOver(cancellationToken));
        }

        var operations = decision.Operations(storages, verdicts.Excluded(storages.AllData));
        var recorded = await client.Txn().If(progress.Unchanged).Then(operations).CommitAsync(cancellationToken);
        if (recorded.HasSucceeded && decision.Discarded is [_, ..])
        {
            LogStartedOver(logger, options.Attempt, string.Join(", ", decision.Discarded));
        }

        return recorded.HasSucceeded ? view : null;

        // An outage of the old store must not stop the grains that have moved. It cannot hide a rollback while new silos are serving.
        async Task<OldStoreView> InspectOldStore(MoveProgress progress, List<Judged> providers, bool isCutOver, bool areServing)
        {
            var isRequired = isCutOver || (!areServing && providers.Exists(static one => one.Phase == MovePhase.Moving));
            silos.Refuse(isRequired ? await FindOldSilos(cancellationToken) : await TryFindOldSilos(cancellationToken));
            try
            {
                return await changes.Inspect(progress, providers, ProviderRole.MoveIn, cancellationToken);
            }
            catch (Exception failure) when (!isRequired && !cancellationToken.IsCancellationRequested)
            {
                monitor.ReportUnchecked(failure);
                return new OldStoreView { IsUnread = true, Silos = progress.Record.Silos };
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

    private async Task<List<SiloAddress>> TryFindOldSilos(CancellationToken cancellationToken)
    {
        try
        {
            return await silos.InOldTable(cancellationToken);
        }
        catch (Exception failure) when (!cancellationToken.IsCancellationRequested)
        {
            monitor.ReportUnchecked(failure);
            return [];
        }
    }
}
