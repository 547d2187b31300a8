using System.Collections.Concurrent;
using Granary.Orleans.Serialization;
using Granary.Orleans.Storage;
using Orleans.Runtime;

namespace Granary.Orleans.Models;

/// <summary>Knows the types of the states whose grain classes only other silos have. It is thread-safe.</summary>
internal sealed class RecordedStates(ModelStore store, DefaultStateSerializer serializer)
{
    private readonly ConcurrentDictionary<(GrainType Grain, string Storage, string Name), bool> _searched = new();
    private volatile Dictionary<(GrainType Grain, string Storage, string Name), (Type? Type, HashSet<string> Bases)> _states = [];

    private TypeNames Names => serializer.Serializer.Names;

    public void Use(ModelHistory history) => _states = history.Classes
        .SelectMany(static grain => grain.States, static (grain, state) => (Grain: GrainType.Create(grain.GrainType), State: state))
        .Where(static one => one.State.Type is not null)
        .GroupBy(static one => (one.Grain, one.State.Storage, one.State.Name), static one => one.State)
        .ToDictionary(
            static versions => versions.Key,
            versions => (NewestTypeOf(versions), versions.SelectMany(static one => one.Bases ?? []).ToHashSet()));

    /// <summary>Returns null if no silo has recorded the state, or if this one lacks its type.</summary>
    public Type? TypeOf(StateAddress address) => _states.GetValueOrDefault(KeyOf(address)).Type;

    /// <summary>Whether a state is recorded as one of a type, or of a subtype.</summary>
    public bool IsOf(StateAddress address, Type type) =>
        _states.GetValueOrDefault(KeyOf(address)).Bases?.Contains(Names.CurrentNameOf(type)) == true;

    /// <summary>Reads the records again for the first state of an unknown kind. A class is recorded before its first write.</summary>
    public async ValueTask Learn(StateAddress address, CancellationToken cancellationToken)
    {
        var key = KeyOf(address);
        if (!_states.ContainsKey(key) && !_searched.ContainsKey(key))
        {
            Use((await store.Read(cancellationToken)).History);
            _searched[key] = !_states.ContainsKey(key);
        }
    }

    private static (GrainType, string, string) KeyOf(StateAddress address) => (address.Grain.Type, address.Storage.Name, address.StateName);

    private Type? NewestTypeOf(IEnumerable<StateRecord> versions) =>
        versions.Select(static one => one.Type!).Distinct().Select(Names.Find).FirstOrDefault(static type => type is not null);
}
