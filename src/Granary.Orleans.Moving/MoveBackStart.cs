using Granary.Client;
using Granary.Orleans.Moving.Phases;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Moving;

/// <summary>Copies everything to the old providers before the first silo serves from them.</summary>
/// <remarks>
/// No grain runs during a start, so the copy needs no snapshot. Its checks precede its first write. It changes no data in Granary, so
/// until it has recorded its completion, it can be repeated, and the application can also return to Granary.
/// </remarks>
internal sealed partial class MoveBackStart(
    GranaryMoveOptions options,
    IGranaryClient client,
    MoveKeys keys,
    MovedStorages storages,
    StartVerdicts verdicts,
    MoveObstacles obstacles,
    OldStoreChanges changes,
    ILocalSiloDetails local,
    ServingSilos silos,
    ReminderCopy reminders,
    IOptions<ClusterMembershipOptions> membership,
    IServiceProvider services,
    ILogger<MoveBackStart> logger) : ILifecycleParticipant<ISiloLifecycle>
{
    private static readonly TimeSpan LockTimeToLive = TimeSpan.FromSeconds(15);

    private bool _isPending;

    public void Participate(ISiloLifecycle lifecycle)
    {
        MoveObstacles.Refuse(obstacles.OfProviders());
        StartStep.CheckMove.Run(lifecycle, token =>
            StartRetries.Run(() => Admit(token), logger, membership.Value.MaxJoinAttemptTime, token, waitsForRoom: false));
        StartStep.CopyBack.Run(lifecycle, Start);
    }

    [LoggerMessage(1, LogLevel.Information, "Waiting for the lock of the copy to the old providers. Another silo may be making it.")]
    private static partial void LogWaiting(ILogger logger);

    [LoggerMessage(2, LogLevel.Information, "The application has moved back. Its state in Granary is no longer used.")]
    private static partial void LogComplete(ILogger logger);

    private static bool IsPending(Judged provider) => provider.Verdict == Verdict.CopyBack;

    private async Task Admit(CancellationToken cancellationToken)
    {
        // In this order, because a silo that has moved back is listed too if it uses Granary's clustering.
        var serving = await silos.InGranary(cancellationToken);
        var (_, providers) = await Judge(cancellationToken);
        if (providers.TrueForAll(static one => one.Phase is MovePhase.None or MovePhase.Excluded))
        {
            silos.Refuse(serving);
            throw new OrleansConfigurationException(
                "This store has neither data of the application nor a record of its move, so there is nothing to move back. Check " +
                "the store's settings and the ServiceId, or remove MoveBackFromGranary().");
        }

        _isPending = providers.Exists(IsPending);
        if (_isPending)
        {
            silos.Refuse(serving);
            if (await QueuedItems.Obstacle(client, keys, options, "Granary", cancellationToken) is { } queued)
            {
                // Another silo may have completed the copy, and be publishing.
                _isPending = (await Judge(cancellationToken)).Providers.Exists(IsPending);
                if (_isPending)
                {
                    throw new OrleansConfigurationException(queued);
                }

                return;
            }

            // Its row in the old membership table is no sign of a rollback.
            var returning = keys.ReturningSilos + local.SiloAddress.ToParsableString();
            await client.PutAsync(returning, default, cancellationToken: cancellationToken);
        }
    }

    private async Task Start(CancellationToken cancellationToken)
    {
        if (_isPending)
        {
            LogWaiting(logger);
            await using var held = await client.LockAsync(keys.CopyBackLock, LockTimeToLive, cancellationToken);
            using var copying = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, held.Lost);
            try
            {
                await CopyOnce(copying.Token);
            }
            catch (OperationCanceledException)
            {
                held.ThrowIfLost();
                throw;
            }
        }

        LogComplete(logger);
    }

    private async Task CopyOnce(CancellationToken cancellationToken)
    {
        var (progress, providers) = await Judge(cancellationToken);
        if (providers.FindAll(IsPending) is not [_, ..] pending)
        {
            return;
        }

        await RefuseServingSilos(cancellationToken);
        var view = await changes.Inspect(progress, pending, ProviderRole.MoveBack, cancellationToken);
        if (!view.IsAccepted && view.Changed.TrueForAll(data => view.Contents[data] is { Count: 0 }))
        {
            throw new OrleansConfigurationException(
                $"The old provider of the {view.Changed[0]} is empty, but had data when the move began. Check its connection, because " +
                $"the copy is made only once. To move back to this database, {GranaryMoveOptions.RemedyOf(view.Entry)}.");
        }

        if (!view.IsAccepted)
        {
            throw new OrleansConfigurationException(
                $"The old provider of the {view.Changed[0]} has data that is not from before the move, as after a rollback, and the " +
                "copy would overwrite it. To keep it, start the old release instead. To overwrite it, " +
                $"{GranaryMoveOptions.RemedyOf(view.Entry)}.");
        }

        var plans = await ActivatorUtilities.CreateInstance<CopyBackPlanner>(services).Plan(pending, cancellationToken);
        foreach (var plan in plans)
        {
            await CopyOf(plan).Check(plan, cancellationToken);
        }

        await RecordFirstWrite(progress, pending, view, cancellationToken);
        foreach (var plan in plans)
        {
            await CopyOf(plan).Run(plan, cancellationToken);
        }

        if (pending.Exists(static one => one.Data == MovedData.Reminders))
        {
            await reminders.CopyBack(view.Reminders, cancellationToken);
        }

        // The entries of a directory have versions of Granary's membership table, which mean nothing in another.
        await RefuseServingSilos(cancellationToken);
        var completions = providers.Select(one => Op.Put(keys.CopiedBack(one.Data), default));
        await client.Txn().Then([Op.Put(keys.Phase, MoveKeys.MovedBack), Op.Delete(keys.Directories), .. completions])
            .CommitAsync(cancellationToken);
    }

    private StateCopyBack CopyOf(CopyBackPlan plan) => ActivatorUtilities.CreateInstance<StateCopyBack>(services, plan.Storages);

    // From now on, a change of the old store's content is no sign of a rollback.
    private async Task RecordFirstWrite(MoveProgress progress, List<Judged> pending, OldStoreView view, CancellationToken token)
    {
        var record = progress.Record with { Silos = view.Silos?.Except(progress.ReturningSilos).ToArray() };
        List<Operation> operations = [];
        foreach (var (data, phase, _) in pending)
        {
            record = record.With(data, new ProviderRecord(storages.OldTypeOf(data)));
            if (phase is MovePhase.Native or MovePhase.Unchecked)
            {
                operations.Add(Op.Put(keys.Finished(data), $"{(phase == MovePhase.Native ? MovePhase.Finished : phase)}"));
            }

            // Granary has all reminders, so a later copy must remove those that it lacks, and a return must take none.
            if (phase == MovePhase.Native && data == MovedData.Reminders)
            {
                operations.Add(Op.Put(keys.RemindersCopied, "0"));
            }
        }

        var recording = client.Txn().If(progress.Unchanged).Then([Op.Put(keys.Record, record.Encode()), .. operations]);
        if (!(await recording.CommitAsync(token)).HasSucceeded)
        {
            throw new OrleansConfigurationException("A silo with MoveToGranary() is starting. Stop it, and then start this one.");
        }
    }

    private async Task RefuseServingSilos(CancellationToken cancellationToken) =>
        silos.Refuse([.. await silos.InGranary(cancellationToken), .. await silos.InOldTable(cancellationToken)]);

    private async Task<(MoveProgress Progress, List<Judged> Providers)> Judge(CancellationToken cancellationToken)
    {
        var progress = await MoveProgress.Read(client, keys, cancellationToken);
        return (progress, await verdicts.Judge(progress, ProviderRole.MoveBack, storages.AllData, cancellationToken));
    }
}
