using Orleans.Runtime;

namespace Granary.Orleans;

/// <summary>How a query updates or clears its results.</summary>
public record ChangeOptions
{
    /// <summary>Whether it only counts the changes, and returns the first ten.</summary>
    public bool IsDryRun { get; init; }

    /// <summary>The most states that it visits in a second. The default, 1,000, leaves the store to the application.</summary>
    public int MaxPerSecond { get; init; } = 1000;

    /// <summary>Gets the counts so far, about once a second.</summary>
    public IProgress<ChangeCounts>? Progress { get; init; }
}

/// <inheritdoc/>
public sealed record ClearOptions : ChangeOptions
{
    /// <summary>
    /// Whether each cleared grain also loses its reminders, its subscriptions to queues, its dead letters, and the scheduled items that
    /// only the grains of this call would get.
    /// </summary>
    public bool IncludesMessages { get; init; }
}

/// <summary>What one call has done to the results of its query.</summary>
/// <param name="Changed">The states that it has updated or cleared, or would in a dry run.</param>
/// <param name="Unchanged">Those that the function has left as they were.</param>
/// <param name="Failed">Those that it could not change.</param>
public readonly record struct ChangeCounts(long Changed, long Unchanged, long Failed);

/// <summary>The outcome of an update or a clear.</summary>
/// <param name="Counts">They leave out what earlier calls with the same name have done.</param>
/// <param name="Failures">The first thousand states that have failed. The next call tries all of them again.</param>
/// <param name="Samples">In a dry run, the first ten changes.</param>
public sealed record ChangeResult<TState>(
    ChangeCounts Counts, IReadOnlyList<ChangeFailure> Failures, IReadOnlyList<StateDifference<TState>> Samples);

/// <summary>A state that has stayed as it was.</summary>
/// <param name="GrainId">The grain.</param>
/// <param name="StateName">The name of its state.</param>
/// <param name="Reason">The message of the exception.</param>
public sealed record ChangeFailure(GrainId GrainId, string StateName, string Reason);

/// <summary>A change that a dry run has not stored.</summary>
/// <param name="GrainId">The grain.</param>
/// <param name="StateName">The name of its state.</param>
/// <param name="Before">The stored state.</param>
/// <param name="After">The function's result; the default for a clear.</param>
public sealed record StateDifference<TState>(GrainId GrainId, string StateName, TState? Before, TState? After);
