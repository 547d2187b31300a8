namespace Granary.Benchmarks.Comparisons;

/// <summary>The durations and sizes of a comparison.</summary>
internal sealed record CompareOptions
{
    public required int Rounds { get; init; }

    public required TimeSpan Warmup { get; init; }

    public required TimeSpan Duration { get; init; }

    /// <summary>The number of keys in the restart benchmark.</summary>
    public required int RestartKeys { get; init; }
}
