namespace Granary.Client;

/// <summary>Helpers for consumers that recover from a compaction.</summary>
internal static class WatchUpdates
{
    /// <summary>Moves to the next update. Returns false if the watch ended or its next revision has been compacted.</summary>
    public static async ValueTask<bool> HasNext(this IAsyncEnumerator<WatchUpdate> updates)
    {
        try
        {
            return await updates.MoveNextAsync().ConfigureAwait(false);
        }
        catch (CompactedException)
        {
            return false;
        }
    }
}
