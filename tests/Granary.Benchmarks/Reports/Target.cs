using System.Globalization;

namespace Granary.Benchmarks.Reports;

/// <summary>A figure that Granary is to reach, and what was measured of it.</summary>
/// <param name="Work">What was done.</param>
/// <param name="Figure">What was measured.</param>
/// <param name="Better">Which side of the bound is the good one.</param>
/// <param name="Bound">The worst figure that meets the target.</param>
/// <param name="Measured">The figure of this run.</param>
/// <param name="Unit">Of both: <c>×</c> for a ratio.</param>
internal sealed record Target(string Work, string Figure, Better Better, double Bound, double Measured, string Unit = "×")
{
    public const string Heading = "| work | figure | target | measured | |\n|---|---|---:|---:|---|";

    public bool IsMet => Better == Better.More ? Measured >= Bound : Measured <= Bound;

    /// <summary>Its row below <see cref="Heading"/>, in markdown.</summary>
    public override string ToString() => string.Create(
        CultureInfo.InvariantCulture,
        $"| {Work} | {Figure} | {(Better == Better.More ? '≥' : '≤')} {Bound}{Unit} | {Measured:F2}{Unit} | {(IsMet ? "met" : "**missed**")} |");
}
