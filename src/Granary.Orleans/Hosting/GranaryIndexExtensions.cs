using Granary.Orleans;
using Granary.Orleans.Activations;
using Granary.Orleans.Due;
using Granary.Orleans.Expiry;
using Granary.Orleans.Grains;
using Granary.Orleans.Indexes;
using Granary.Orleans.Queries;
using Granary.Orleans.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Orleans.Runtime;

namespace Orleans.Hosting;

/// <summary>Declares indexes on grain states, which <see cref="GrainStates"/> queries.</summary>
public static class GranaryIndexExtensions
{
    /// <summary>Indexes all states of a type, and of its subtypes, in Granary's grain storage.</summary>
    /// <param name="silo">The silo.</param>
    /// <param name="name">The name by which queries refer to the index.</param>
    /// <param name="selector">
    /// Returns a string, number, date, time, Guid, enum, Boolean, byte array or ID, a tuple of them, or a collection of such values.
    /// Null is not indexed. It must depend only on the state. A release that changes its results builds a new index.
    /// </param>
    /// <param name="unique">Whether a write that claims another state's value fails with <see cref="UniqueIndexException"/>.</param>
    /// <param name="version">Raise it to rebuild the index after a change without a new build, as of a configured table.</param>
    /// <param name="ignoreCase">Whether strings that differ only in case are one value.</param>
    /// <exception cref="OrleansConfigurationException">No index takes the selector's results.</exception>
    public static ISiloBuilder AddGranaryIndex<TState>(
        this ISiloBuilder silo, string name, Func<TState, object?> selector, bool unique = false, int version = 0, bool ignoreCase = false)
    {
        ArgumentNullException.ThrowIfNull(silo);
        ArgumentException.ThrowIfNullOrWhiteSpace(name);
        ArgumentNullException.ThrowIfNull(selector);
        Add(silo.Services, StateIndex.Of(name, selector, unique, ignoreCase, version));
        return silo;
    }

    /// <summary>Clears each state of a type, and of its subtypes, at its time by the silo's <see cref="TimeProvider"/>.</summary>
    /// <remarks>The time is that of the stored state. It is also the index <c>expiry</c>, so it covers the states of any writer.</remarks>
    /// <param name="silo">The silo.</param>
    /// <param name="expiresAt">Returns the time, which must depend only on the state. With null or a time before 2000, it stays.</param>
    /// <exception cref="OrleansConfigurationException">The function reads the clock.</exception>
    public static ISiloBuilder AddGranaryExpiry<TState>(this ISiloBuilder silo, Func<TState, DateTimeOffset?> expiresAt) =>
        AddExpiry(silo, StateExpiry.Of(expiresAt));

    /// <inheritdoc cref="AddGranaryExpiry{TState}(ISiloBuilder, Func{TState, DateTimeOffset?})"/>
    /// <remarks>A write of a state whose time has <see cref="DateTimeKind.Unspecified"/> is refused.</remarks>
    public static ISiloBuilder AddGranaryExpiry<TState>(this ISiloBuilder silo, Func<TState, DateTime?> expiresAt) =>
        AddExpiry(silo, StateExpiry.Of(expiresAt));

    private static ISiloBuilder AddExpiry(ISiloBuilder silo, StateExpiry expiry)
    {
        ArgumentNullException.ThrowIfNull(silo);
        Add(silo.Services, expiry.Index);
        silo.Services.AddSingleton(expiry).TryAddScoped<ExpiryTimer>();
        DueReaders.Add(silo.Services, host => new ExpiringStates(expiry, host.GetRequiredService<ExpiredStates>()));
        return silo;
    }

    private static void Add(IServiceCollection services, StateIndex added)
    {
        var declared = services.Where(static service => service.ServiceType == typeof(StateIndex))
            .Select(static service => (StateIndex)service.ImplementationInstance!)
            .ToList();
        if (declared.Exists(index => index.StateType == added.StateType && index.Name == added.Name))
        {
            throw new ArgumentException($"{added.StateType.Name} has an index '{added.Name}' already.");
        }

        if (declared.Count == 0)
        {
            services.AddSingleton<StateContents>().AddSingleton<StateFollower>().AddSingleton<IndexEntries>().AddSingleton<IndexReader>();
            services.AddSingleton<IndexDefinitions>().AddSingleton<EntryFollower>().AddSingleton<CoveredStates>();
            services.AddSingleton<IndexWriter>().AddSingleton<IndexMaintenance>().AddSingleton<IndexSources>();
            services.AddSingleton<ExpiredStates>().AddHealthChecks().AddCheck<IndexHealthCheck>(IndexHealthCheck.Name);
            services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(static provider => provider.GetService<StoredStates>() is not null
                ? provider.GetRequiredService<IndexMaintenance>()
                : throw new OrleansConfigurationException("An index or expiry needs Granary's grain storage. Call UseGranary()."));
        }

        services.AddSingleton(added).AddSingleton<IStateCoverage>(added);
    }
}
