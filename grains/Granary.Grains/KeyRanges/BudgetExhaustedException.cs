namespace Granary.Grains.KeyRanges;

/// <summary>The <see cref="ResponseBudget"/> has no memory for a large response. This exception never crosses a grain call.</summary>
public sealed class BudgetExhaustedException() : Exception("The memory budget for large responses is exhausted.");
