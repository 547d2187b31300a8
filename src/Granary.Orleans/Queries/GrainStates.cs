using Granary.Client;
using Granary.Orleans.Indexes;
using Granary.Orleans.Queries;
using Granary.Orleans.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Orleans.Metadata;
using Orleans.Runtime;

namespace Granary.Orleans;

/// <summary>Lists and finds the states in Granary's grain storage, without activating their grains. It is a service of a silo.</summary>
/// <remarks>A query sees every write that has ended before it began.</remarks>
public sealed class GrainStates
{
    private readonly IServiceProvider _services;
    private readonly IndexKeys _keys;
    private readonly Dictionary<(Type, string), StateIndex> _indexes;

    private GrainStates(IServiceProvider services)
    {
        _services = services;
        _keys = services.GetRequiredService<IndexKeys>();
        _indexes = services.GetServices<StateIndex>().ToDictionary(static index => (index.StateType, index.Name));
    }

    /// <summary>Lists the grains of a class that have a stored state, in the order of their keys in the store.</summary>
    /// <param name="grainClass">The class that declares the state.</param>
    /// <param name="keyPrefix">What the grain keys start with. Guids and numbers are in the hexadecimal form of a grain ID.</param>
    /// <param name="stateName">Chooses among several states of the type.</param>
    /// <exception cref="ArgumentException">The class does not declare exactly one such state.</exception>
    public StateQuery<TState> List<TState>(Type grainClass, string keyPrefix = "", string? stateName = null)
    {
        ArgumentNullException.ThrowIfNull(grainClass);
        ArgumentNullException.ThrowIfNull(keyPrefix);
        var type = _services.GetRequiredService<GrainTypeResolver>().GetGrainType(grainClass);
        var declared = _services.GetRequiredService<DeclaredStates>().Of(GrainId.Create(type, "any"));
        if (Array.FindAll(declared, one => one.Type == typeof(TState) && one.Name == (stateName ?? one.Name)) is not [var state])
        {
            var all = string.Join(", ", declared.Select(static one => $"{one.Type.Name} '{one.Name}'").DefaultIfEmpty("none"));
            throw new ArgumentException(
                $"Name a grain class and exactly one of its states, by type and by {nameof(stateName)}. {grainClass.Name} has: {all}.");
        }

        var states = _services.GetRequiredService<StoredStates>();
        if (!states.IsInGranary(state.Storage))
        {
            throw new ArgumentException($"The state of {grainClass.Name} is in the storage '{state.Storage}', which is not Granary's.");
        }

        var range = KeyRange.Prefix(states.FolderOf(state.Storage, state.Name, type) + keyPrefix);
        return new StateQuery<TState>(new ListedStates<TState>(_services.GetRequiredService<IGranaryClient>(), states, keyPrefix), range);
    }

    /// <summary>Finds the states that have a value in an index.</summary>
    /// <exception cref="ArgumentException">The silo has no such index, or no index takes the value.</exception>
    public StateQuery<TState> Find<TState>(string index, object value)
    {
        ArgumentNullException.ThrowIfNull(value);
        return FindByEncodedPrefix<TState>(index, IndexValues.Encode(value));
    }

    /// <summary>Finds the states whose string in an index starts with a prefix, in the order of those strings' code points.</summary>
    /// <exception cref="ArgumentException">The silo has no such index, or the prefix is too long.</exception>
    public StateQuery<TState> FindByPrefix<TState>(string index, string prefix)
    {
        ArgumentNullException.ThrowIfNull(prefix);
        return FindByEncodedPrefix<TState>(index, IndexValues.EncodePrefix(prefix));
    }

    /// <summary>Finds the states whose value in an index is in a range, in the order of the values.</summary>
    /// <param name="index">The name of the index.</param>
    /// <param name="from">The least value; null for no limit.</param>
    /// <param name="before">The first value that is excluded; null for no limit.</param>
    /// <exception cref="ArgumentException">The silo has no such index, or the limits are of different kinds.</exception>
    public StateQuery<TState> FindInRange<TState>(string index, object? from = null, object? before = null)
    {
        var declared = IndexOf<TState>(index);
        var start = from is null ? null : IndexValues.Encode(from);
        var end = before is null ? null : IndexValues.Encode(before);
        if (start is not null && end is not null && start[0] != end[0])
        {
            throw new ArgumentException($"The limits of the range are of different kinds: {from!.GetType()} and {before!.GetType()}.");
        }

        var first = _keys.Entries(declared, start ?? "");
        var last = end is null ? KeyRange.Prefix(_keys.Entries(declared, "")).End : _keys.Entries(declared, end);

        // No range is empty, but this one has no entry, because each of those ends with the key of a state.
        var range = first < last ? KeyRange.Between(first, last) : KeyRange.Between(first, (byte[])[.. first.Span, 0]);
        return Query<TState>(declared, range, (start ?? end)?[0]);
    }

    /// <summary>Returns whether an index is complete, or else how far its build is.</summary>
    public Task<IndexStatus> GetIndexStatusAsync<TState>(string index, CancellationToken cancellationToken = default)
    {
        var declared = IndexOf<TState>(index);
        return _services.GetRequiredService<IndexReader>().StatusOf(declared, cancellationToken);
    }

    /// <summary>Deletes an index from the store. If the silos still declare it, they build it again.</summary>
    public Task DropIndexAsync<TState>(string index, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(index);
        var client = _services.GetRequiredService<IGranaryClient>();
        return client.DeleteAsync(_keys.AllDefinitions(typeof(TState), index), cancellationToken: cancellationToken);
    }

    internal static void AddTo(IServiceCollection services)
    {
        services.TryAddSingleton<IndexKeys>();
        services.TryAddSingleton(static provider => new GrainStates(provider));
    }

    private StateQuery<TState> FindByEncodedPrefix<TState>(string index, string prefix)
    {
        var declared = IndexOf<TState>(index);
        return Query<TState>(declared, KeyRange.Prefix(_keys.Entries(declared, prefix)), prefix[0]);
    }

    private StateQuery<TState> Query<TState>(StateIndex index, KeyRange range, char? kind)
    {
        var reader = _services.GetRequiredService<IndexReader>();
        return new StateQuery<TState>(new IndexedStates<TState>(reader, _services.GetRequiredService<IndexEntries>(), index, kind), range);
    }

    private StateIndex IndexOf<TState>(string name) =>
        _indexes.GetValueOrDefault((typeof(TState), name))
        ?? throw new ArgumentException($"{typeof(TState).Name} has no index '{name}'. Declare it with AddGranaryIndex.", nameof(name));
}
