namespace Granary.Storage.Stores.Rocks;

// Notices that a flush or a RocksDB compaction has failed. The C API has no callback for that, and a manual compaction returns no error.
public sealed partial class RocksStore
{
    private readonly TaskCompletionSource<string> _failed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public string? Failure => _failed.Task.IsCompleted ? _failed.Task.Result : null;

    /// <summary>Completes with the <see cref="Failure"/>, once <see cref="CheckForFailure"/> has found it.</summary>
    public Task<string> Failed => _failed.Task;

    // RocksDB counts them only in the default column family, whichever family had the error. The caller keeps the database open.
    private long BackgroundErrors => Property("rocksdb.background-errors"u8, Family.Meta);

    /// <summary>Sets <see cref="Failure"/> if a background error has made RocksDB reject writes.</summary>
    public void CheckForFailure()
    {
        Enter();
        try
        {
            if (BackgroundErrors > 0 && Failure is null)
            {
                // Only a write returns the error.
                using var empty = new RocksBatch();
                WriteInOrder(empty);
            }
        }
        catch (StoreFullException)
        {
            // RocksDB recovers by itself once there is space.
        }
        catch (RocksException exception)
        {
            _failed.TrySetResult($"the store in {_directory} has failed: {exception.Message}. Check its disk, and run 'granary check'");
        }
        finally
        {
            Leave();
        }
    }
}
