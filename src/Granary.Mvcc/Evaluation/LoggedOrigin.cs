namespace Granary.Mvcc.Evaluation;

/// <summary>The <see cref="Auth.WriteOrigin"/> of a write whose effects are in a log record.</summary>
/// <param name="Commits">The number of that record's commits up to and including the write's own, if it has one.</param>
public readonly record struct LoggedOrigin(ulong Process, long Sequence, int Commits);
