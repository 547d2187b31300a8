namespace Granary.Storage.Scans;

/// <summary>A read in <see cref="ReadMode.CachedOnly"/> needs the disk. Its cursors can only be disposed of.</summary>
public sealed class ColdReadException() : Exception("The data is not cached, and this thread may not read from disk.");
