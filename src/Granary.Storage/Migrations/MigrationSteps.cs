using Granary.Files;
using Granary.Storage.Migrations.Format1;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Stores.Rocks;

namespace Granary.Storage.Migrations;

/// <summary>One step for each released format before <see cref="StoreFormat.Current"/>, oldest first.</summary>
/// <remarks>
/// Steps are not chained. Each reads its own format and writes through the current writers, so a migration copies the data once however old it is,
/// and no writer of an old format has to be kept.
/// </remarks>
public static class MigrationSteps
{
    // Formats 2 to 4 were never released.
    public static IReadOnlyList<IMigrationStep> All { get; } = [new Format1Step()];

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
        var format = probe.MetaValue is [var first, ..] ? first : StoreFormat.Unfinished;
        if (format > StoreFormat.Newest)
        {
            throw UnsupportedFormatException.Newer(directory, $"store format {format} (this release reads up to {StoreFormat.Newest})");
        }

        if (format is >= StoreFormat.Current or StoreFormat.Unfinished)
        {
            return probe.UnknownFamilies is [var family, ..]
                ? throw UnsupportedFormatException.Newer(directory, $"the unknown column family \"{family}\"") : null;
        }

        return All.FirstOrDefault(step => step.Format == format) ?? throw new UnsupportedFormatException(
            $"{directory} has store format {format}, which only unreleased builds wrote and which cannot be migrated. " +
            "Nothing was changed. " +
            "Save a snapshot with the build that wrote it, and restore it with `granary snapshot restore FILE --data-dir NEW`");
    }
}
