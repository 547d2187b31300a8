using Granary.Grains.Stores;

namespace Granary.Grains.Placement;

/// <summary>Creates the references to one store's grains. A store's services have no other way to reach a grain.</summary>
/// <param name="grains">The silo's factory.</param>
/// <param name="storeId">The store; 0 for the default store.</param>
public sealed class StoreGrainFactory(IGrainFactory grains, ulong storeId)
{
    public bool IsOfDefaultStore => storeId == 0;

    public T GetGrain<T>(string key)
        where T : IGrainWithStringKey => grains.GetGrain<T>(StoreGrainKey.Of(storeId, key));

    /// <summary>Returns a grain that does not read its key, which is no longer a number once it has a prefix.</summary>
    public T GetGrain<T>(long key)
        where T : IGrainWithIntegerKey
    {
        var id = grains.GetGrain<T>(key).GetGrainId();
        return grains.GetGrain<T>(GrainId.Create(id.Type, StoreGrainKey.Of(storeId, id.Key.ToString())));
    }
}
