using Granary.Backup.Histories;
using Granary.Storage.Copies;

namespace Granary.Backup.Restoring;

/// <summary>The outcome of a restore.</summary>
/// <param name="Counts">The totals of the restored state.</param>
/// <param name="Point">The last change that it includes.</param>
/// <param name="Warnings">Damaged objects that were skipped, and doubts that the point is the intended one.</param>
public sealed record RestoreResult(RestoredCounts Counts, RestorePoint Point, IReadOnlyList<string> Warnings);
