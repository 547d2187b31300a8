using System.Collections.Concurrent;
using Granary.Orleans.Serialization;
using Granary.Orleans.Storage;

namespace Granary.Orleans.Models;

/// <summary>Knows the types of the states whose grain classes only other silos have. It is thread-safe.</summary>
internal sealed class RecordedStates(ModelStore store, DefaultStateSerializer serializer)
{
    private readonly ConcurrentDictionary<Folder, bool> _searched = new();
    private volatile Lookup _lookup = new(new ModelHistory([], []), new());

    private TypeNames Names => serializer.Serializer.Names;

    public void Use(ModelHistory history) => _lookup = new Lookup(history, new());

    /// <summary>Returns null if no silo has recorded the state, or if this one lacks its type.</summary>
    public Type? TypeOf(StateAddress address) => Find(address).Type;

    /// <summary>Whether a state is recorded as one of a type, or of a subtype.</summary>
    public bool IsOf(StateAddress address, Type type) => Find(address).Bases.Contains(Names.CurrentNameOf(type));

    /// <summary>Reads the records again for the first state of an unknown kind. A class is recorded before its first write.</summary>
    public async ValueTask Learn(StateAddress address, CancellationToken cancellationToken)
    {
        if (Find(address).Bases.Count == 0 && !_searched.ContainsKey(FolderOf(address)))
        {
            Use((await store.Read(cancellationToken)).History);
            if (Find(address).Bases.Count == 0)
            {
                _searched[FolderOf(address)] = true;
            }
        }
    }

    private static Folder FolderOf(StateAddress address) => new($"{address.Grain.Type}", address.Storage.Name, address.StateName);

    private Content Find(StateAddress address)
    {
        var lookup = _lookup;
        return lookup.Found.GetOrAdd(FolderOf(address), folder => Describe(folder, lookup.History));
    }

    private Content Describe(Folder folder, ModelHistory history)
    {
        var versions = history.Classes.Where(one => one.GrainType == folder.GrainType).SelectMany(static one => one.States)
            .Where(one => one.Storage == folder.Storage && one.Name == folder.State && one.Type is not null).ToList();
        var newest = versions.Select(one => Names.Find(one.Type!)).FirstOrDefault(static type => type is not null);
        return new Content(newest, [.. versions.SelectMany(static one => one.Bases ?? [])]);
    }

    private sealed record Folder(string GrainType, string Storage, string State);

    private sealed record Content(Type? Type, HashSet<string> Bases);

    private sealed record Lookup(ModelHistory History, ConcurrentDictionary<Folder, Content> Found);
}
