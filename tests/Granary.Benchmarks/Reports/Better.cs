namespace Granary.Benchmarks.Reports;

/// <summary>Which of two values is better.</summary>
internal enum Better
{
    /// <summary>The larger one, as for a rate.</summary>
    More,

    /// <summary>The smaller one, as for a duration.</summary>
    Less,

    /// <summary>Neither: the value describes the conditions of the other measurements.</summary>
    Neither,
}
