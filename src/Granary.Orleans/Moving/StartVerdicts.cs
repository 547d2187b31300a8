using Granary.Client;
using Granary.Orleans.Grains;
using Granary.Orleans.Moving.Phases;
using Granary.Orleans.Reminders;
using Granary.Orleans.Storage;
using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Runtime;
using Orleans.Storage;

namespace Granary.Orleans.Moving;

/// <summary>Applies the <see cref="MoveRules"/> to the providers of this silo.</summary>
internal sealed class StartVerdicts(IServiceCollection registrations, IGranaryClient client, MoveKeys keys, IServiceProvider services)
{
    private GrainModels Classes => services.GetRequiredService<GrainModels>();

    /// <summary>Returns the verdicts on the providers that this start moves, and refuses the start for any provider.</summary>
    /// <param name="progress">The store's record.</param>
    /// <param name="role">The role of <paramref name="moved"/>.</param>
    /// <param name="moved">None for a start without a move.</param>
    /// <param name="cancellationToken">A token that cancels the request.</param>
    public async Task<List<Judged>> Judge(
        MoveProgress progress, ProviderRole role, IReadOnlyList<MovedData> moved, CancellationToken cancellationToken)
    {
        var others = (progress.IsUnrecorded ? Known() : progress.Recorded).Except(moved);
        List<Judged> all = [];
        foreach (var data in moved.Concat(others))
        {
            if ((moved.Contains(data) ? role : RoleOf(data, progress.Record.Of(data)?.Type)) is { } itsRole)
            {
                var phase = await progress.PhaseOf(data, itsRole, isMove: moved.Count > 0, cancellationToken);
                all.Add(new Judged(data, phase, MoveRules.Of(phase, itsRole)));
            }
        }

        if (all.Select(one => MoveRules.RefusalOf(one.Verdict, one.Data, keys)).FirstOrDefault(static one => one is not null) is { } why)
        {
            throw new OrleansConfigurationException(why);
        }

        // Before this silo clears a state without a tombstone.
        foreach (var alone in all.Skip(moved.Count).Where(static one => one is { Phase: MovePhase.Finished, Data.Storage: not null }))
        {
            var key = keys.Finished(alone.Data);
            await client.Txn().If(When.Exists(key)).Then(Op.Put(key, nameof(MovePhase.Alone))).CommitAsync(cancellationToken);
        }

        return all[..moved.Count];
    }

    /// <summary>Returns the storages whose states are in neither Granary nor memory, and that do not move.</summary>
    public IEnumerable<MovedData> Excluded(IReadOnlyList<MovedData> moved) => Known().Except(moved).Where(data => data.Storage is { } name
        && RoleOf(data, oldType: null) is ProviderRole.Other or ProviderRole.Missing
        && (services.GetKeyedService<IGrainStorage>(name) is not { } provider || !RegisteredProviders.IsVolatile(provider)));

    private IEnumerable<MovedData> Known() => RegisteredProviders.StorageNamesIn(registrations)
        .Union(RegisteredProviders.StoragesDeclaredIn(Classes))
        .Select(static name => new MovedData(name))
        .Append(MovedData.Reminders);

    // Returns null if this silo has no use for the data.
    private ProviderRole? RoleOf(MovedData data, string? oldType)
    {
        var name = data.Storage;
        object? provider = name is null ? services.GetService<IReminderTable>() : services.GetKeyedService<IGrainStorage>(name);
        if (provider is null)
        {
            var isUsed = name is not null && RegisteredProviders.StoragesDeclaredIn(Classes).Contains(name);
            return isUsed ? ProviderRole.Missing : null;
        }

        if (name is not null)
        {
            return provider is GranaryGrainStorage || Classes.IsInGranary(name) ? ProviderRole.Granary : ProviderRole.Other;
        }

        // A class of the application may wrap Granary's reminder table.
        var isWrapper = provider.GetType().FullName != oldType && !provider.GetType().IsFromOrleans();
        return provider is GranaryReminderTable || isWrapper ? ProviderRole.Granary : ProviderRole.Other;
    }
}

internal sealed record Judged(MovedData Data, MovePhase Phase, Verdict Verdict);
