using Granary.Client;
using Granary.Orleans.Moving.Listing;
using Granary.Orleans.Moving.Phases;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Granary.Orleans.Moving;

/// <summary>Compares the listings of both stores, and refuses a move back that would lose or revive a state. It writes nothing.</summary>
internal sealed class CopyBackPlanner(
    GranaryMoveOptions options,
    IGranaryClient client,
    MoveKeys keys,
    MovedStorages storages,
    OldListings listings,
    ILogger<CopyBackPlanner> logger)
{
    private const int NamedStates = 10;

    private readonly List<CopyBackPlan> _plans = [];
    private readonly HashSet<(object Database, string Row)> _surplus = [];

    public async Task<List<CopyBackPlan>> Plan(List<Judged> pending, CancellationToken cancellationToken)
    {
        var phases = pending.Where(static one => one.Data.Storage is not null).ToDictionary(static one => one.Data.Storage!);
        _plans.AddRange(phases.Keys.Select(storages.Find).Select(pair => new CopyBackPlan(pair!, listings.Known(pair!))));
        foreach (var plan in _plans.Where(static plan => plan.States is not null))
        {
            await ReadOwn(plan, cancellationToken);
        }

        foreach (var plan in _plans)
        {
            await CompareOld(plan, phases[plan.Storages.Name].Phase, cancellationToken);
        }

        return _plans;
    }

    private async Task ReadOwn(CopyBackPlan plan, CancellationToken cancellationToken)
    {
        var own = plan.Storages.Own;
        var sharing = _plans.FindAll(other => Equals(other.States?.Database, plan.States!.Database));
        List<string> clashes = [];
        await new BulkCopy($"Reading the states of '{own.Name}' in Granary", logger) { Concurrency = 1 }.Run(
            StoredState.List(client, own, withValues: true, cancellationToken),
            async (state, token) =>
            {
                var stored = state.Stored.Value.IsEmpty ? await own.Read(state.Stored.Key, token) : state.Stored;
                var value = Hashes.Of(stored!.Value.Span);
                var row = plan.States!.RowOf(state.Name, state.Grain);
                if (sharing.Exists(other => other.ValueOf(row) is { } taken && taken != value))
                {
                    clashes.Add($"{state} (row {row})");
                }

                plan.Add(row, value);
                return false;
            },
            cancellationToken);
        if (clashes.Count > 0)
        {
            throw new OrleansConfigurationException(
                $"The old provider '{own.Name}' would store {clashes.Count} states in a row that another state needs, because it does " +
                "not tell their grains apart. Nothing was copied. Return to Granary, and clear or rename all but one state of each " +
                $"row: {string.Join(", ", clashes.Take(NamedStates))}.");
        }
    }

    private async Task CompareOld(CopyBackPlan plan, MovePhase phase, CancellationToken cancellationToken)
    {
        var name = plan.Storages.Name;
        var entry = $"deletions/{name}";
        var lacksTombstones = phase is MovePhase.Alone or MovePhase.Unchecked && !options.Abandoned.Contains(entry);
        if (await listings.Of(plan.Storages, cancellationToken) is not { } states)
        {
            if (lacksTombstones)
            {
                throw new OrleansConfigurationException(
                    $"Silos without MoveToGranary() may have cleared states, which would return, because the old provider '{name}' " +
                    $"cannot be listed. Move back to an empty database, and {GranaryMoveOptions.RemedyOf(entry)}.");
            }

            return;
        }

        List<string> differing = [];
        await new BulkCopy($"Comparing the states of the old provider '{name}'", logger) { Concurrency = 1 }.Run(
            states.List(withPayloads: true, cancellationToken),
            (row, _) =>
            {
                var own = plan.ValueOf(row.Key);
                if (own == Hashes.Of(row.Payload.Span))
                {
                    plan.Settle(row.Key);
                }
                else if (own is not null && states.HasHiddenRows)
                {
                    differing.Add(row.Key);
                }
                else if (own is null && lacksTombstones && SurplusOf(plan, row) is { } surplus)
                {
                    plan.Surplus.Add(surplus);
                }

                return Task.FromResult(false);
            },
            cancellationToken);

        // An equal row with the same key may be one that the provider does not read.
        differing.ForEach(row => plan.Add(row, plan.ValueOf(row)!.Value));

        // Those with a tombstone are cleared by that.
        if (plan.Surplus.Count > 0)
        {
            var tombstones = StoredState.List(client, keys.TombstonesOf(name), suffix: "", withValues: false, cancellationToken);
            var cleared = await tombstones.Select(one => states.RowOf(one.Name, one.Grain)).ToHashSetAsync(null, cancellationToken);
            plan.Surplus.RemoveAll(row => cleared.Contains(states.RowOf(row.StateName, row.Grain)));
        }

        if (phase == MovePhase.Unchecked && plan.Surplus is [var first, ..])
        {
            throw new OrleansConfigurationException(
                $"The old provider '{name}' has {plan.Surplus.Count} states that Granary lacks, such as {first}. The release that " +
                "finished the move did not record whether they were cleared or left behind. Move back to an empty database, or to " +
                $"have them again, {GranaryMoveOptions.RemedyOf(entry)}.");
        }
    }

    // Returns null unless it is certain that no state in Granary, and no storage that stays, needs the row.
    private OldRow? SurplusOf(CopyBackPlan plan, OldRow row)
    {
        var states = plan.States!;
        var attribution = states.Attribute(row);
        if (attribution.IsOutside(plan.Storages.Name) || options.AbandonsState(row.Key))
        {
            return null;
        }

        var owner = attribution.Doubt is null ? attribution.Owners[0] : null;
        var users = owner is null ? states.Storage.Siblings : [owner.Storage];
        var rows = attribution.Owners.Select(one => states.RowOf(one.StateName, one.Grain)).Append(row.Key).ToList();
        var isNeeded = users.Select(user => _plans.Find(other => other.Storages.Name == user))
            .Any(other => other?.States is null || rows.Exists(key => other.ValueOf(key) is not null));

        // Storages that share a database all list such a row.
        if (isNeeded || row.Grain.IsDefault || (owner is null && !_surplus.Add((states.Database, row.Key))))
        {
            return null;
        }

        return new OldRow(row.Key, owner?.StateName ?? row.StateName, owner?.Grain ?? row.Grain, row.ETag);
    }
}
