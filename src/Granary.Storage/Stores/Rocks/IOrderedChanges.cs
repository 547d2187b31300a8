namespace Granary.Storage.Stores.Rocks;

/// <summary>
/// Changes that RocksDB applies atomically. They are in key order, so each memtable insert starts from the position of the previous one instead of searching
/// from the top.
/// </summary>
internal interface IOrderedChanges
{
    /// <summary>Adds the changes to a batch without consuming them, so that a failed write can be retried.</summary>
    void AddTo(IChangeWriter batch);
}
