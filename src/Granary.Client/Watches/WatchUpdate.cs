namespace Granary.Client;

/// <summary>A batch of events from a watch.</summary>
/// <param name="Revision">The watch has delivered all changes up to and including this revision.</param>
/// <param name="Events">The changes since the previous update, in order. Empty for a progress update.</param>
public sealed record WatchUpdate(long Revision, IReadOnlyList<WatchEvent> Events)
{
    /// <summary>The cluster that has sent it, or 0 if it is unknown.</summary>
    internal ulong ClusterId { get; init; }
}
