using Granary.Client;
using Granary.Orleans.Expiry;
using Granary.Orleans.Grains;
using Granary.Orleans.Indexes;
using Granary.Orleans.Models;
using Granary.Orleans.Storage;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Metadata;
using Orleans.Runtime;

namespace Granary.Orleans.Queries;

/// <summary>The states and indexes of a silo.</summary>
internal sealed class StoredCatalog(IServiceProvider services) : IStateCatalog
{
    public IEnumerable<StateIndex> Indexes { get; } = services.GetServices<StateIndex>();

    public IStateChanges Changes => services.GetRequiredService<IStateChanges>();

    private IGranaryClient Client => field ??= services.GetRequiredService<IGranaryClient>();

    // Only a silo with indexes has them.
    private IndexSources Sources => field ??= services.GetRequiredService<IndexSources>();

    public (IStateSource<TState> Source, KeyRange Range) List<TState>(Type grainClass, string keyPrefix, string? stateName)
    {
        var type = services.GetRequiredService<GrainTypeResolver>().GetGrainType(grainClass);
        return List<TState>(type, grainClass.Name, keyPrefix, stateName, SiloModel.KeyKindOf(grainClass) == KeyKinds.Integer);
    }

    public (IStateSource<TState> Source, KeyRange Range) Of<TState>(GrainId grain, string? stateName)
    {
        var (source, range) = List<TState>(grain.Type, $"{grain.Type}", grain.Key.ToString(), stateName, hasIntegerKeys: false);
        var state = range.Key.With(StoredStates.Suffix);
        return (source, KeyRange.Between(state, state.Successor()));
    }

    public IStateSource<TState> Find<TState>(StateIndex index, IndexRange range) =>
        Unexpired(new IndexedStates<TState>(Sources, index, range));

    public Task<IndexStatus> StatusOf(StateIndex index, CancellationToken cancellationToken) =>
        Sources.Reader.StatusOf(index, cancellationToken);

    public Task Drop(Type stateType, string index, CancellationToken cancellationToken)
    {
        var keys = services.GetRequiredService<IndexKeys>();
        var definitions = KeyRange.Prefix(keys.AllDefinitions(stateType, index));
        var claims = KeyRange.Prefix(keys.AllClaims(stateType, index));
        return Client.Txn().Then(Op.Delete(definitions), Op.Delete(claims)).CommitAsync(cancellationToken);
    }

    private (IStateSource<TState> Source, KeyRange Range) List<TState>(
        GrainType type, string label, string keyPrefix, string? stateName, bool hasIntegerKeys)
    {
        var models = services.GetRequiredService<GrainModels>();
        var declared = models.StatesOf(GrainId.Create(type, "any"));
        if (Array.FindAll(declared, one => one.Type == typeof(TState) && one.Name == (stateName ?? one.Name)) is not [var state])
        {
            var all = string.Join(", ", declared.Select(static one => $"{one.Type.Name} '{one.Name}'").DefaultIfEmpty("none"));
            throw new ArgumentException(
                $"Name a grain class and exactly one of its states, by type and by {nameof(stateName)}. {label} has: {all}.");
        }

        if (!models.IsInGranary(state.Storage))
        {
            throw new ArgumentException($"The state of {label} is in the storage '{state.Storage}', which is not Granary's.");
        }

        var states = services.GetRequiredService<StoredStates>();
        var storage = models.StoredNameOf(state.Storage);
        var versions = services.GetRequiredService<StateVersions>();
        var source = new ListedStates<TState>(Client, states, versions, storage, keyPrefix) { HasIntegerKeys = hasIntegerKeys };
        return (Unexpired(source), KeyRange.Prefix(states.FolderOf(storage, state.Name, type) + keyPrefix));
    }

    private IStateSource<TState> Unexpired<TState>(IStateSource<TState> source) =>
        services.GetService<ExpiredStates>() is { } expired && expired.MayExpire(typeof(TState))
            ? new UnexpiredStates<TState>(source, expired)
            : source;
}
