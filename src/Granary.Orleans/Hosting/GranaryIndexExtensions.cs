using System.Runtime.CompilerServices;
using Granary.Orleans;
using Granary.Orleans.Indexes;
using Granary.Orleans.Storage;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Runtime;

namespace Orleans.Hosting;

/// <summary>Declares indexes on grain states, which <see cref="GrainStates"/> queries.</summary>
public static class GranaryIndexExtensions
{
    /// <summary>Indexes all states of a type in Granary's grain storage. Every silo of the cluster needs the same declaration.</summary>
    /// <param name="silo">The silo.</param>
    /// <param name="name">The name by which queries refer to the index.</param>
    /// <param name="selector">Returns a string, number, date, Guid, enum or Boolean, or a collection of them. Null is not indexed.</param>
    /// <param name="unique">Whether a write that claims another state's value fails with <see cref="UniqueIndexException"/>.</param>
    /// <param name="version">Raise it to rebuild the index after a change of the code that the selector calls.</param>
    /// <param name="selectorText">The compiler supplies it. The index is rebuilt when it changes.</param>
    public static ISiloBuilder AddGranaryIndex<TState>(
        this ISiloBuilder silo, string name, Func<TState, object?> selector, bool unique = false, int version = 0,
        [CallerArgumentExpression(nameof(selector))] string selectorText = "")
    {
        ArgumentNullException.ThrowIfNull(silo);
        ArgumentException.ThrowIfNullOrWhiteSpace(name);
        ArgumentNullException.ThrowIfNull(selector);
        ArgumentNullException.ThrowIfNull(selectorText);
        var services = silo.Services;
        var declared = services.Where(static service => service.ServiceType == typeof(StateIndex))
            .Select(static service => (StateIndex)service.ImplementationInstance!)
            .ToList();
        if (declared.Exists(index => index.StateType == typeof(TState) && index.Name == name))
        {
            throw new ArgumentException($"{typeof(TState).Name} has an index '{name}' already.", nameof(name));
        }

        if (declared.Count == 0)
        {
            services.AddSingleton<IndexEntries>().AddSingleton<StateTypes>().AddSingleton<DeclaringSilos>().AddSingleton<IndexReader>();
            services.AddSingleton<IStateExtension, IndexExtension>().AddSingleton<IndexMaintenance>();
            services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(static provider => provider.GetService<StoredStates>() is not null
                ? provider.GetRequiredService<IndexMaintenance>()
                : throw new OrleansConfigurationException("AddGranaryIndex needs Granary's grain storage. Call UseGranary()."));
        }

        services.AddSingleton(StateIndex.Of(name, selector, unique, version, selectorText));
        return silo;
    }
}
