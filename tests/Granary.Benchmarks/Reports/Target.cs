using System.Globalization;

namespace Granary.Benchmarks.Reports;

/// <summary>A performance target for Granary, and its measured value.</summary>
/// <param name="Work">The workload.</param>
/// <param name="Figure">The metric.</param>
/// <param name="Better">Which side of the bound is the good one.</param>
/// <param name="Bound">The worst value that meets the target.</param>
/// <param name="Measured">The value from this run.</param>
/// <param name="Unit">The unit of both values: <c>×</c> for a ratio.</param>
internal sealed record Target(string Work, string Figure, Better Better, double Bound, double Measured, string Unit = "×")
{
    public const string Heading = "| work | figure | target | measured | |\n|---|---|---:|---:|---|";

    public bool IsMet => Better == Better.More ? Measured >= Bound : Measured <= Bound;

    /// <summary>The target's Markdown row, to follow <see cref="Heading"/>.</summary>
    public override string ToString() => string.Create(
        CultureInfo.InvariantCulture,
        $"| {Work} | {Figure} | {(Better == Better.More ? '≥' : '≤')} {Bound}{Unit} | {Measured:F2}{Unit} | {(IsMet ? "met" : "**missed**")} |");
}
