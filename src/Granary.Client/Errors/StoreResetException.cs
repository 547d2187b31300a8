namespace Granary.Client;

/// <summary>
/// The store was restored or replaced, so a watch cannot continue. As after a compaction, read the state again, and watch from the next
/// revision. Discard the revisions that you have kept, because the store will use them again.
/// </summary>
public sealed class StoreResetException : CompactedException
{
    /// <summary>Creates the exception.</summary>
    /// <param name="message">Says how the store has changed.</param>
    public StoreResetException(string message)
        : base(message)
    {
    }
}
