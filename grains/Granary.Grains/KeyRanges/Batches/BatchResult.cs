using Granary.Mvcc.Evaluation;

namespace Granary.Grains.KeyRanges.Batches;

/// <summary>What became of the writes that were passed to a <see cref="BatchCommitter"/>.</summary>
/// <param name="Count">The number of writes, from the first on, that need no further batch. The others must be passed again.</param>
/// <param name="Committed">The evaluation that was appended to the log; null if there is none.</param>
/// <param name="BulkDeletions">Those counted writes that delete too much for a batch. They have no response yet.</param>
internal readonly record struct BatchResult(int Count, BatchEvaluation? Committed, IReadOnlyList<PendingWrite> BulkDeletions)
{
    /// <summary>Some writes have ended without a record in the log, or with an unknown outcome.</summary>
    public static BatchResult Unwritten(int count) => new(count, Committed: null, BulkDeletions: []);
}
