namespace Granary.Grains.KeyRanges;

/// <summary>The <see cref="AnswerBudget"/> has no memory for a large response. This exception never leaves the reading grain.</summary>
public sealed class NoRoomException() : Exception("The memory budget for large responses is exhausted.");
