namespace Granary.Storage.Scans;

/// <summary>What a read does about data that is not cached.</summary>
public enum ReadMode
{
    /// <summary>It reads from disk, and caches the value in place of an older one.</summary>
    Lookup,

    /// <summary>It throws a <see cref="ColdReadException"/>.</summary>
    CachedOnly,

    /// <summary>It reads from disk, and caches the value only if that evicts nothing.</summary>
    Scan,

    /// <summary>It reads from disk, and leaves the value cache as it is.</summary>
    Bulk,
}
