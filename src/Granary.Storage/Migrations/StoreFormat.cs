using Granary.Files;
using Granary.Storage.Replicas;
using Granary.Storage.Stores.Rocks;

namespace Granary.Storage.Migrations;

/// <summary>The version of the encoding of a store and of the log records that follow it. It is the first byte of the stored <see cref="ReplicaState"/>.</summary>
public static class StoreFormat
{
    /// <summary>The format of a new store. Changing it requires a step in <see cref="MigrationSteps"/> for the format it replaces.</summary>
    public const byte Current = 5;

    /// <summary>
    /// <see cref="Current"/> plus range changes and limits. It needs no migration: a store takes this number with the first such record, so that a release that
    /// would ignore them refuses the store.
    /// </summary>
    public const byte Extended = 6;

    /// <summary>Stored in place of the format while a store is being filled.</summary>
    internal const byte Unfinished = 0;

    /// <summary>Determines, without writing to the directory, whether a store must be migrated before it is opened.</summary>
    /// <returns>The step that migrates it; null if the store is current, empty, unfinished or absent.</returns>
    /// <exception cref="UnsupportedFormatException">This build can neither open nor migrate the store.</exception>
    /// <exception cref="StoreDamagedException">The store's files cannot be read.</exception>
    public static IMigrationStep? RequiredStep(string directory)
    {
        if (!RocksStore.IsIn(directory))
        {
            return null;
        }

        var probe = RocksProbe.Read(directory, ReplicaState.StateKey);
        var format = probe.MetaValue is [var first, ..] ? first : Unfinished;
        if (format > Extended)
        {
            throw UnsupportedFormatException.Newer(directory, $"store format {format} (this release reads up to {Extended})");
        }

        if (format is Current or Extended or Unfinished)
        {
            return probe.UnknownFamilies is [var family, ..] ? throw UnsupportedFormatException.Newer(directory, $"the unknown column family \"{family}\"") : null;
        }

        return MigrationSteps.All.FirstOrDefault(step => step.Format == format) ?? throw new UnsupportedFormatException(
            $"{directory} has store format {format}, which only unreleased builds wrote and which cannot be migrated. Nothing was changed. " +
            "Save a snapshot with the build that wrote it, and restore it with `granary snapshot restore FILE --data-dir NEW`");
    }
}
