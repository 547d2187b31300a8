using Granary.Log.Segments;
using Granary.Storage.Stores.Rocks;

namespace Granary.Replication.Migrations;

/// <summary>The directories and resources of a <see cref="DataMigration"/>.</summary>
/// <param name="Store">The store directory.</param>
/// <param name="Log">The directory of the embedded log; it need not exist.</param>
/// <param name="Work">A sibling of <paramref name="Store"/> that exists only during a migration.</param>
public sealed record MigrationOptions(string Store, string Log, string Work)
{
    /// <summary>The memory that the old and the new store share.</summary>
    public long MemoryBytes { get; init; } = RocksStoreOptions.DefaultMemoryBytes;

    /// <summary>Opens log segments and syncs directories.</summary>
    public ILogFiles Files { get; init; } = DiskLogFiles.Instance;

    /// <summary>Paces the progress reports.</summary>
    public TimeProvider Time { get; init; } = TimeProvider.System;
}
