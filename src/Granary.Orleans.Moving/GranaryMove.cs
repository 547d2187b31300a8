using System.Diagnostics.CodeAnalysis;
using Granary.Client;
using Granary.Orleans.Grains;
using Granary.Orleans.Moving;
using Granary.Orleans.Moving.Phases;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Granary.Orleans;

/// <summary>Checks a move, moves the states that no grain reads, and finishes it. <c>MoveToGranary()</c> registers this service.</summary>
/// <remarks>The application can serve during each call. Each logs its progress, and resumes if it is called again.</remarks>
[SuppressMessage("ApiDesign", "RS0026", Justification = "The overloads differ in a required parameter.")]
public sealed class GranaryMove
{
    private readonly IServiceProvider _services;
    private readonly IGranaryClient _client;
    private readonly MoveKeys _keys;
    private readonly GrainModels _classes;
    private readonly MovedStorages _storages;
    private readonly OldListings _listings;
    private readonly GranaryMoveOptions _options;
    private readonly ILogger _logger;

    internal GranaryMove(IServiceProvider services)
    {
        _services = services;
        _client = services.GetRequiredService<IGranaryClient>();
        _keys = services.GetRequiredService<MoveKeys>();
        _classes = services.GetRequiredService<GrainModels>();
        _storages = services.GetRequiredService<MovedStorages>();
        _listings = services.GetRequiredService<OldListings>();
        _options = services.GetRequiredService<GranaryMoveOptions>();
        _logger = services.GetRequiredService<ILogger<GranaryMove>>();
    }

    /// <summary>
    /// Reads the old providers as the move would, and reports what would fail. It changes nothing. Call it on a host that you have built
    /// but not started, while the old release runs.
    /// </summary>
    /// <param name="cancellationToken">A token that cancels the dry run.</param>
    public Task<GranaryMoveReport> DryRunAsync(CancellationToken cancellationToken = default) =>
        ActivatorUtilities.CreateInstance<DryRun>(_services).Run(cancellationToken);

    /// <summary>
    /// Finds and moves every state of Orleans' Redis and ADO.NET providers and of <see cref="GranaryMoveOptions.OldStore"/>, without
    /// activating a grain, and reads each back.
    /// </summary>
    /// <param name="cancellationToken">A token that cancels the move.</param>
    /// <exception cref="InvalidOperationException">The silo has not started, or writes have failed.</exception>
    public async Task<GranaryMoveReport> MoveAllAsync(CancellationToken cancellationToken = default) =>
        (await MoveListed(await ReadProgress(cancellationToken), hasGrains: false, cancellationToken)).Report();

    /// <summary>Moves the states that the grains' classes declare, from any provider, without activating the grains.</summary>
    /// <param name="grains">The IDs of the grains. Those that have no state in the old provider are skipped.</param>
    /// <param name="cancellationToken">A token that cancels the move.</param>
    /// <returns>The number of grains of which this call has moved a state.</returns>
    /// <exception cref="InvalidOperationException">Some grains have failed. The message names them, and others may have moved.</exception>
    public async Task<long> MoveAsync(IAsyncEnumerable<GrainId> grains, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(grains);
        await ReadProgress(cancellationToken);
        var hasUnlisted = await _storages.All.ToAsyncEnumerable()
            .AnyAsync(async (pair, token) => await _listings.Of(pair, token) is null, cancellationToken);
        return await new BulkCopy("Moving grains to Granary", _logger)
            .Run(grains, (grain, token) => Move(grain, hasUnlisted, token), cancellationToken);
    }

    /// <summary>
    /// Calls <see cref="MoveAllAsync"/>, and if no state remains, stops all silos from reading the old grain storages. Silos without
    /// <c>MoveToGranary()</c> may join afterwards.
    /// </summary>
    /// <param name="cancellationToken">A token that cancels the move.</param>
    /// <exception cref="InvalidOperationException">States remain, or a storage cannot be listed. The message has the report.</exception>
    public Task<GranaryMoveReport> FinishAsync(CancellationToken cancellationToken = default) =>
        Finish(hasGrains: false, cancellationToken);

    /// <summary>Finishes a move from a provider that Granary cannot list. It first calls <see cref="MoveAsync"/>.</summary>
    /// <param name="allGrains">
    /// All grains with a state in such a provider that may not have moved. An empty list states that there are none.
    /// </param>
    /// <param name="cancellationToken">A token that cancels the move.</param>
    /// <exception cref="InvalidOperationException">States remain. The message has the report.</exception>
    public async Task<GranaryMoveReport> FinishAsync(IAsyncEnumerable<GrainId> allGrains, CancellationToken cancellationToken = default)
    {
        await MoveAsync(allGrains, cancellationToken);
        return await Finish(hasGrains: true, cancellationToken);
    }

    internal static string Unlisted(StoragePair pair) =>
        $"The old provider '{pair.Name}', a {pair.Old.GetType().Name}, cannot be listed. Pass the IDs of all its grains to " +
        $"{nameof(FinishAsync)}, or an empty list if it has none that have not moved.";

    private async Task<GranaryMoveReport> Finish(bool hasGrains, CancellationToken cancellationToken)
    {
        while (true)
        {
            var progress = await ReadProgress(cancellationToken);
            var tally = await MoveListed(progress, hasGrains, cancellationToken);
            var unfinished = _storages.AllData.Where(data => !progress.Has(_keys.Finished(data))).ToList();
            await CheckOldStore(progress, unfinished, tally, cancellationToken);
            var report = tally.Report();
            if (report.Problems is [_, ..])
            {
                throw new InvalidOperationException($"The move cannot finish. {report}");
            }

            // A concurrent call may have finished, and a silo without the move may have recorded itself since.
            var puts = unfinished.Select(_keys.Finished)
                .Select(static key => Op.Txn([When.IsMissing(key)], [Op.Put(key, nameof(MovePhase.Finished))], []));
            var finishing = _client.Txn().If(progress.Unchanged).Then([Op.Put(_keys.AllFinished, default), .. puts]);
            if ((await finishing.CommitAsync(cancellationToken)).HasSucceeded)
            {
                return report;
            }
        }
    }

    // An old silo that has run meanwhile may have changed a state after its check.
    private async Task CheckOldStore(MoveProgress progress, List<MovedData> unfinished, MoveTally tally, CancellationToken token)
    {
        if (_options.IsRehearsal || unfinished is [])
        {
            return;
        }

        var moving = unfinished.ConvertAll(static data => new Judged(data, MovePhase.Moving, Verdict.Continue));
        var view = await _services.GetRequiredService<OldStoreChanges>().Inspect(progress, moving, ProviderRole.MoveIn, token);
        if (!view.IsAccepted)
        {
            tally.Problems.Add(
                $"The old provider of the {view.Changed[0]} has been used since the move began. Stop all old silos. To keep what " +
                $"Granary has, and lose their changes to it, {GranaryMoveOptions.RemedyOf(view.Entry)}. To start over, stop all silos " +
                $"and set {nameof(GranaryMoveOptions)}.{nameof(_options.Attempt)} to {progress.Record.Attempt + 1}.");
        }
    }

    private async Task<MoveProgress> ReadProgress(CancellationToken cancellationToken) =>
        _services.GetRequiredService<MoveInStart>().HasStarted
            ? await MoveProgress.Read(_client, _keys, cancellationToken)
            : throw new InvalidOperationException($"The silo has not started. Start the host first, or call {nameof(DryRunAsync)}.");

    private async Task<MoveTally> MoveListed(MoveProgress progress, bool hasGrains, CancellationToken cancellationToken)
    {
        var tally = new MoveTally(_options);
        foreach (var pair in _storages.All.Where(pair => !progress.Has(_keys.Finished(pair.Data))))
        {
            if (await _listings.Of(pair, cancellationToken) is { } states)
            {
                var expected = progress.Record.Of(pair.Data)?.Content?.Count ?? 0;
                await new ListedMove(pair, states, tally, _services).Run(expected, _logger, cancellationToken);
            }
            else if (!hasGrains)
            {
                tally.Problems.Add(Unlisted(pair));
            }
        }

        return tally;
    }

    private async Task<bool> Move(GrainId grain, bool hasUnlisted, CancellationToken cancellationToken)
    {
        var states = _classes.StatesOf(grain);
        if (states.Length == 0 || (hasUnlisted && _classes.Of(grain.Type)!.HasStateFactory))
        {
            throw new InvalidOperationException(
                "No grain class of this silo declares all its states. Call the grain instead, which moves them, and leave it out.");
        }

        var hasMoved = false;
        foreach (var state in states)
        {
            if (_storages.Moving(state.Storage) is { } storage)
            {
                var move = typeof(MovingGrainStorage).GetMethod(nameof(storage.Move))!.MakeGenericMethod(state.Type);
                hasMoved |= await (Task<bool>)move.Invoke(storage, [state.Name, grain, cancellationToken])!;
            }
        }

        return hasMoved;
    }
}
