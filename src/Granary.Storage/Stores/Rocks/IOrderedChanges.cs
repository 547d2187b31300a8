namespace Granary.Storage.Stores.Rocks;

/// <summary>
/// Changes that RocksDB is to take all at once. They come in the order of their keys: each then finds its place in the memtable next to the place of the one
/// before it, and does not search for it from the top.
/// </summary>
internal interface IOrderedChanges
{
    /// <summary>Adds them to a batch. They stay, so that a write that has failed can be tried again.</summary>
    void AddTo(RocksWriter batch);
}
