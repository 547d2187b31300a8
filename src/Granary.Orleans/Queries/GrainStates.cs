using System.Runtime.CompilerServices;
using Granary.Orleans.Indexes;
using Granary.Orleans.Queries;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Orleans.Runtime;

namespace Granary.Orleans;

/// <summary>Lists and finds the states in Granary's grain storage, without activating their grains. It is a service of a silo.</summary>
/// <remarks>A query sees every write that has ended before it began. A unit test uses <see cref="Testing.TestGrainStates"/>.</remarks>
public class GrainStates
{
    private readonly IStateCatalog _catalog;

    private protected GrainStates(IStateCatalog catalog) => _catalog = catalog;

    /// <summary>Lists the grains of a class that have a stored state, in the order of their keys in the store.</summary>
    /// <param name="grainClass">The class that declares the state.</param>
    /// <param name="keyPrefix">What the grain keys start with. Guids and numbers are in the hexadecimal form of a grain ID.</param>
    /// <param name="stateName">Chooses among several states of the type.</param>
    /// <exception cref="ArgumentException">The class does not declare exactly one such state.</exception>
    public StateQuery<TState> List<TState>(Type grainClass, string keyPrefix = "", string? stateName = null)
    {
        ArgumentNullException.ThrowIfNull(grainClass);
        ArgumentNullException.ThrowIfNull(keyPrefix);
        var (source, range) = _catalog.List<TState>(grainClass, keyPrefix, stateName);
        return new StateQuery<TState>(_catalog, source, range);
    }

    /// <summary>Selects the state of exactly one grain, if it has one. A prefix would also match longer keys.</summary>
    /// <param name="grain">The grain's <c>GetGrainId()</c>.</param>
    /// <param name="stateName">Chooses among several states of the type.</param>
    /// <exception cref="ArgumentException">The grain's class does not declare exactly one such state.</exception>
    public StateQuery<TState> Of<TState>(GrainId grain, string? stateName = null)
    {
        var (source, range) = _catalog.Of<TState>(grain, stateName);
        return new StateQuery<TState>(_catalog, source, range);
    }

    /// <summary>Finds the states that have a value in an index. For a compound index, it may have only the leading items.</summary>
    /// <exception cref="ArgumentException">The silo has no such index, or no index takes the value.</exception>
    public StateQuery<TState> Find<TState>(string index, object value)
    {
        ArgumentNullException.ThrowIfNull(value);
        var declared = IndexOf<TState>(index);
        return Query<TState>(declared, IndexRange.Equal(declared, value));
    }

    /// <summary>Finds the states whose string in an index starts with a prefix, in the order of those strings' code points.</summary>
    /// <exception cref="ArgumentException">The silo has no such index, or the prefix is too long.</exception>
    public StateQuery<TState> FindByPrefix<TState>(string index, string prefix)
    {
        ArgumentNullException.ThrowIfNull(prefix);
        return FindByPrefix<TState>(index, ValueTuple.Create(prefix));
    }

    /// <summary>Finds the states with the leading items of a tuple in a compound index, whose next item starts with its last.</summary>
    /// <exception cref="ArgumentException">The silo has no such index, or the tuple does not end with a string.</exception>
    public StateQuery<TState> FindByPrefix<TState>(string index, ITuple prefix)
    {
        ArgumentNullException.ThrowIfNull(prefix);
        var declared = IndexOf<TState>(index);
        return Query<TState>(declared, IndexRange.Prefix(declared, prefix));
    }

    /// <summary>Finds the states whose value in an index is in a range, in the order of the values.</summary>
    /// <remarks>In a compound index, a limit is a tuple. Only its last item limits the range, and the others must be equal.</remarks>
    /// <param name="index">The name of the index.</param>
    /// <param name="from">The least value; null for no limit.</param>
    /// <param name="before">The first value that is excluded; null for no limit.</param>
    /// <exception cref="ArgumentException">The silo has no such index, or the limits do not fit each other.</exception>
    public StateQuery<TState> FindInRange<TState>(string index, object? from = null, object? before = null)
    {
        var declared = IndexOf<TState>(index);
        return Query<TState>(declared, IndexRange.Between(declared, from, before));
    }

    /// <summary>Returns whether an index is complete, or else how far its build is.</summary>
    public Task<IndexStatus> GetIndexStatusAsync<TState>(string index, CancellationToken cancellationToken = default) =>
        _catalog.StatusOf(IndexOf<TState>(index), cancellationToken);

    /// <summary>Deletes an index from the store. If the silos still declare it, they build it again.</summary>
    public Task DropIndexAsync<TState>(string index, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(index);
        return _catalog.Drop(typeof(TState), index, cancellationToken);
    }

    /// <summary>Deletes what the store knows of an update, whose name then starts a new one. Returns false if there is none.</summary>
    public Task<bool> ForgetUpdateAsync(string name, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(name);
        return _catalog.Changes.Forget(name, cancellationToken);
    }

    internal static void AddTo(IServiceCollection services)
    {
        services.TryAddSingleton<IndexKeys>();
        services.TryAddSingleton<StateVersions>();
        services.TryAddSingleton(static provider => new GrainStates(new StoredCatalog(provider)));
    }

    private StateQuery<TState> Query<TState>(StateIndex index, IndexRange range) =>
        new(_catalog, _catalog.Find<TState>(index, range), range.Keys);

    private StateIndex IndexOf<TState>(string name) =>
        _catalog.Indexes.FirstOrDefault(index => index.StateType == typeof(TState) && index.Name == name)
        ?? throw new ArgumentException($"{typeof(TState).Name} has no index '{name}'. Declare it with AddGranaryIndex.", nameof(name));
}
