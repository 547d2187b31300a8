using Granary.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Moving;

/// <summary>Copies everything to the old providers before the first silo serves from them.</summary>
/// <remarks>
/// No grain runs during a start, so the copy needs no snapshot. It changes nothing in Granary until it records its completion. Until then
/// it can be repeated, and the application can also return to Granary.
/// </remarks>
internal sealed partial class MoveBackStart(
    IGranaryClient client,
    MoveKeys keys,
    OldProviders old,
    MovedStorages storages,
    ServingSilos silos,
    ReminderCopy reminders,
    IOptions<ClusterMembershipOptions> membership,
    IServiceProvider services,
    ILogger<MoveBackStart> logger) : ILifecycleParticipant<ISiloLifecycle>
{
    private static readonly TimeSpan LockTimeToLive = TimeSpan.FromSeconds(15);

    public void Participate(ISiloLifecycle lifecycle)
    {
        storages.RequireSome();

        // A silo that is refused at this stage has not yet written to a membership table.
        lifecycle.Subscribe(nameof(MoveBackStart), MoveInStart.Stage, token =>
            StartRetries.Run(() => Admit(token), StartRetries.IsOutage, membership.Value.MaxJoinAttemptTime, logger, token));

        // The old providers have started by this stage, and the silo is not yet active.
        lifecycle.Subscribe(nameof(MoveBackStart), ServiceLifecycleStage.ValidateInitialConnectivity - 1, Start);
    }

    [LoggerMessage(1, LogLevel.Information, "Waiting for the lock of the copy to the old providers. Another silo may be making it.")]
    private static partial void LogWaiting(ILogger logger);

    [LoggerMessage(2, LogLevel.Information, "The application has moved back. Its state in Granary is no longer used.")]
    private static partial void LogComplete(ILogger logger);

    private async Task<bool> Admit(CancellationToken cancellationToken)
    {
        // In this order, because a silo that has moved back is listed too if it uses Granary's clustering.
        var serving = await silos.InGranary(cancellationToken);
        silos.Refuse(await FindPending(cancellationToken) is [] ? [] : serving);
        return true;
    }

    private async Task Start(CancellationToken cancellationToken)
    {
        if (await FindPending(cancellationToken) is not [])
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
        if (await FindPending(cancellationToken) is not [_, ..] pending)
        {
            return;
        }

        await RefuseServingSilos(cancellationToken);
        foreach (var copy in pending)
        {
            await copy.Run(cancellationToken);
        }

        await RefuseServingSilos(cancellationToken);
        var completions = pending.Select(static copy => Op.Put(copy.CompletionKey, default));
        await client.Txn().Then([Op.Put(keys.Phase, MoveKeys.MovedBack), .. completions]).CommitAsync(cancellationToken);
    }

    private async Task RefuseServingSilos(CancellationToken cancellationToken) =>
        silos.Refuse([.. await silos.InGranary(cancellationToken), .. await silos.InOldTable(cancellationToken)]);

    // Each provider has its own record, because the application may register another one later.
    private async Task<List<Copy>> FindPending(CancellationToken cancellationToken)
    {
        if ((await client.GetAsync(keys.Phase, cancellationToken))?.Value.ToString() == MoveKeys.Rehearsal)
        {
            throw new OrleansConfigurationException(
                "This store has been used for a rehearsal, so its states must not replace those of the old providers. Delete the store.");
        }

        var copies = storages.All.Select(CopyOf).ToList();
        if (old.Reminders is not null)
        {
            copies.Add(new Copy(keys.RemindersCopiedBack, reminders.CopyBack));
        }

        return await copies.ToAsyncEnumerable()
            .Where(async (copy, token) => await client.GetAsync(copy.CompletionKey, token) is null)
            .ToListAsync(cancellationToken);
    }

    private Copy CopyOf(StoragePair pair) =>
        new(keys.StatesCopiedBack(pair.Name), ActivatorUtilities.CreateInstance<StateCopyBack>(services, pair).Run);

    private sealed record Copy(string CompletionKey, Func<CancellationToken, Task> Run);
}
