using Granary.Orleans.Grains;
using Orleans.Providers;
using Orleans.Runtime;

namespace Granary.Orleans.Moving.Listing;

/// <summary>Reads all states of one old grain storage directly from its database. Orleans' interface has no listing.</summary>
internal abstract class OldStates(ListedStorage storage)
{
    public ListedStorage Storage => storage;

    /// <summary>Two storages with an equal value certainly share their rows.</summary>
    public abstract object Database { get; }

    /// <summary>Whether a listing can have rows that the provider does not read, and so several with one key.</summary>
    public virtual bool HasHiddenRows => false;

    /// <summary>Returns the <see cref="OldRow.Key"/> of the row in which the provider stores a state.</summary>
    public abstract string RowOf(string stateName, GrainId grain);

    /// <summary>Returns false if the application has changed how the provider stores its rows.</summary>
    public virtual Task<bool> CanList(CancellationToken cancellationToken) => Task.FromResult(true);

    /// <summary>Lists each row once, over a connection of its own. Without payloads, it may include cleared states.</summary>
    public abstract IAsyncEnumerable<OldRow> List(bool withPayloads, CancellationToken cancellationToken);

    public abstract Attribution Attribute(OldRow row);

    /// <summary>Lists the IDs of the services that have states in this database, with repetitions.</summary>
    public abstract IAsyncEnumerable<string> Services(CancellationToken cancellationToken);
}

/// <summary>What a listing needs to know of the silo.</summary>
/// <param name="Name">The name of the grain storage.</param>
/// <param name="Siblings">All storages with that class of provider, this one included. Any of them may share its database.</param>
/// <param name="Classes">The silo's grain classes.</param>
internal sealed record ListedStorage(string Name, IReadOnlyList<string> Siblings, GrainModels Classes)
{
    /// <summary>If it is not null, a listing leaves out the states of all other classes.</summary>
    public List<GrainModel>? SoleUsers { get; } = SoleUsersOf(Name, Classes);

    /// <summary>Whether a state that no class declares may belong to another storage.</summary>
    public bool HasRival { get; } = Siblings.Any(other => other != Name && SoleUsersOf(other, Classes) is null);

    /// <summary>Returns the declared states of a grain that would be stored under a name in this kind of database.</summary>
    public IEnumerable<RowOwner> OwnersOf(string stateName, GrainId grain) => Classes.StatesOf(grain)
        .Where(state => state.Name == stateName && Siblings.Contains(state.Storage))
        .Select(state => new RowOwner(state.Storage, stateName, grain, state.Type))
        .Distinct();

    /// <summary>Returns null unless a class declares one of the states in a storage that no longer has this kind of provider.</summary>
    public Attribution? OfReplacedStorage(IEnumerable<(string Name, GrainId Grain)> states) => states
        .SelectMany(one => Classes.StatesOf(one.Grain).Where(state => state.Name == one.Name && !Siblings.Contains(state.Storage)))
        .Select(static state => new Attribution([], $"Its class declares it in the storage '{state.Storage}', which has no such provider")
        {
            Remedy = "Register the old provider of that name before MoveToGranary()",
        })
        .FirstOrDefault();

    // Returns null unless the storage is PubSubStore, and only Orleans' own grains declare states in it.
    private static List<GrainModel>? SoleUsersOf(string storage, GrainModels classes)
    {
        var users = classes.All.Where(one => Array.Exists(one.States, state => state.Storage == storage)).ToList();
        var isOrleansOwn = storage == ProviderConstants.DEFAULT_PUBSUB_PROVIDER_NAME
            && !RegisteredProviders.StoragesDeclaredIn(classes).Contains(storage);
        return isOrleansOwn && users.Count > 0 ? users : null;
    }
}
