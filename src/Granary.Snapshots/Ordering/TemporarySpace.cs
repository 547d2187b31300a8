namespace Granary.Snapshots.Ordering;

/// <summary>A location for temporary files.</summary>
/// <param name="Directory">The directory. The files are unlinked, so they disappear at the latest when the process exits.</param>
/// <param name="HasSpace">Returns whether the disk has space for more of them beyond the reserve. Called repeatedly; null skips the check.</param>
public sealed record TemporarySpace(string Directory, Func<bool>? HasSpace = null);
