using Granary.Storage.Stores;

namespace Granary.Storage.Replicas;

/// <summary>Applies a <see cref="FullStoreRetry"/> to a write or a flush, which a full disk leaves undone.</summary>
public static class FullStoreRetries
{
    /// <summary>Repeats a step until the disk has space for it.</summary>
    /// <exception cref="StoreFullException">The disk is full, and the retry is null or has returned false.</exception>
    public static void Run(this FullStoreRetry? retry, Action step)
    {
        while (true)
        {
            try
            {
                step();
                return;
            }
            catch (StoreFullException full)
            {
                if (retry?.Invoke(full) is not true)
                {
                    throw;
                }
            }
        }
    }
}
