using System.Diagnostics;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;

namespace Granary.Replication.Commits;

/// <summary>A batch of evaluated writes, with what the sequencer needs to detect a conflict.</summary>
/// <param name="Evaluation">The commits. Their revisions are renumbered to match the batch's position in the log.</param>
/// <param name="EvaluatedAt">The applied index of the state on which the batch was evaluated.</param>
/// <param name="Term">The term in which it was evaluated.</param>
/// <param name="Ranges">The ranges that contain its keys, none of which another batch writes until it has an outcome.</param>
/// <param name="Requests">The trace contexts of the batch's sampled requests.</param>
public sealed record CommitBatch(
    BatchEvaluation Evaluation,
    RecordIndex EvaluatedAt,
    TermNumber Term,
    IReadOnlyList<RangeId> Ranges,
    IReadOnlyList<ActivityContext> Requests);
