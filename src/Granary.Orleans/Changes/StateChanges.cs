using Granary.Client;
using Granary.Orleans.Batching;
using Granary.Orleans.Indexes;
using Granary.Orleans.Queries;
using Granary.Orleans.Storage;
using Granary.Platform;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Granary.Orleans.Changes;

/// <summary>The steps of an update or a clear of a query's results.</summary>
internal sealed partial class StateChanges(
    ChangeServices silo, NoticeWait notices, StoreFaultLog faults, IOptions<ClusterOptions> cluster, ILogger<StateChanges> logger,
    IMoveStatus? move = null) : IStateChanges
{
    private static readonly TimeSpan LogInterval = TimeSpan.FromSeconds(30);

    public static void AddTo(IServiceCollection services)
    {
        NoticeWait.AddTo(services);
        services.TryAddSingleton<ClearedGrains>();
        services.TryAddSingleton<ChangeServices>();
        services.TryAddSingleton<IStateChanges, StateChanges>();
    }

    // Outside the caller's turn, if that is a grain's.
    public Task<ChangeResult<TState>> Run<TState>(StateChange<TState> change, CancellationToken cancellationToken) =>
        faults.Observe(Task.Run(() => Change(change, cancellationToken), cancellationToken));

    public async Task<bool> Forget(string name, CancellationToken cancellationToken) =>
        (await silo.Client.DeleteAsync(KeyRange.Prefix(PrefixOf(name)), cancellationToken: cancellationToken)).Deleted > 0;

    [LoggerMessage(1, LogLevel.Information, "{Change} {Phase}: {Changed} states changed, {Unchanged} unchanged, {Failed} failed")]
    private static partial void LogCounts(ILogger logger, string change, string phase, long changed, long unchanged, long failed);

    [LoggerMessage(2, LogLevel.Warning, "{Change} has failed for {Failed} states, such as that of {Grain}: {Reason}")]
    private static partial void LogFailures(ILogger logger, string change, long failed, string grain, string reason);

    private async Task<ChangeResult<TState>> Change<TState>(StateChange<TState> change, CancellationToken cancellationToken)
    {
        if (change.Update is null && move is not null)
        {
            throw new InvalidOperationException(
                "Nothing was cleared, because this silo has a move, and the old provider's copies could return. Have each grain clear " +
                "its state, or finish the move and deploy without it.");
        }

        var isDryRun = change.Options.IsDryRun;
        var subject = change.Name is { } name ? $"update '{name}'" : $"clear of {typeof(TState).Name}";
        var title = isDryRun ? $"The dry run of the {subject}" : $"The {subject}";
        var journal = change.Name is null
            ? null
            : await UpdateJournal.Open(silo.Client, PrefixOf(change.Name), HashOf(change), mayCreate: !isDryRun, cancellationToken);
        var tally = new ChangeTally<TState>();
        var logs = new MessageThrottle(TimeProvider.System, LogInterval);
        var changer = new StateChanger<TState>(silo, change, journal, tally);
        await new ChangeRun<TState>(change, journal, changer.Change, Report).Run(cancellationToken);
        if (!isDryRun)
        {
            await Complete(change, tally.Counts, cancellationToken);
        }

        var result = tally.Result;
        LogCounts(logger, title, "has ended", result.Counts.Changed, result.Counts.Unchanged, result.Counts.Failed);
        if (result.Failures is [var first, ..])
        {
            LogFailures(logger, title, result.Counts.Failed, $"{first.GrainId}", first.Reason);
        }

        return result;

        void Report()
        {
            var counts = tally.Counts;
            change.Options.Progress?.Report(counts);
            if (logs.TryPass())
            {
                LogCounts(logger, title, "is running", counts.Changed, counts.Unchanged, counts.Failed);
            }
        }
    }

    private async Task Complete<TState>(StateChange<TState> change, ChangeCounts counts, CancellationToken cancellationToken)
    {
        // The last notice names grains, which an erasure must not keep. An interrupted clear may have left one.
        if (counts.Changed > 0 || change.Update is null)
        {
            var empty = await silo.Client.PutAsync(silo.Keys.Recoveries, default, cancellationToken: cancellationToken);
            await notices.UntilAllSilosHave(empty.Revision, cancellationToken);
        }

        if (change.IncludesMessages)
        {
            // A grain that the caller has named may have messages without a state, as after a handler that has always failed.
            if (change.Range.End == change.Range.Key.Successor() && silo.States.Parse(change.Range.Key) is { } named)
            {
                await StoreBatcher.Of(silo.Client).Write(silo.Messages.MarkerOf(named.Grain, change.Range.Key), cancellationToken);
            }

            await silo.Messages.Sweep(cancellationToken);
        }
    }

    private static string HashOf<TState>(StateChange<TState> change) => StateIndex.Hash(
        $"{change.Source.Selection!.Identity} {Convert.ToHexString(change.Range.Key.Span)} {Convert.ToHexString(change.Range.End.Span)}",
        bytes: 16);

    private string PrefixOf(string name) => $"{OrleansKeys.Changes(cluster.Value.ServiceId)}updates/{Uri.EscapeDataString(name)}/";
}
