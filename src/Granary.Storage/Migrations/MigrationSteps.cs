using Granary.Storage.Migrations.Format1;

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
}
