namespace Granary.Grains.KeyRanges;

/// <summary>A large answer finds no room in the <see cref="AnswerBudget"/>. It never leaves the grain that reads.</summary>
public sealed class NoRoomException() : Exception("The memory budget for large responses is exhausted.");
