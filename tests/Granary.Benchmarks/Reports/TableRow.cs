using System.Globalization;
using System.Text.Json.Serialization;

namespace Granary.Benchmarks.Reports;

/// <summary>One result for two subjects.</summary>
/// <param name="Name">The metric's name, with its unit.</param>
/// <param name="Format">The number format.</param>
/// <param name="Better">Which way is better.</param>
/// <param name="Other">The baseline's value.</param>
/// <param name="Ours">Our value.</param>
/// <param name="Ratio">Our value divided by the baseline's; null if there is no ratio.</param>
/// <param name="IsPrincipal">Whether the row is one of the few in its table that a chart shows.</param>
internal sealed record TableRow(
    string Name,
    [property: JsonIgnore] string Format,
    Better Better,
    double Other,
    double Ours,
    double? Ratio,
    [property: JsonIgnore] bool IsPrincipal)
{
    [JsonIgnore]
    public string OtherText => TextOf(Other);

    [JsonIgnore]
    public string OursText => TextOf(Ours);

    [JsonIgnore]
    public string RatioText => Ratio is { } ratio and not double.NaN ? ratio.ToString("F2", CultureInfo.InvariantCulture) + "×" : "–";

    /// <summary>How many times better ours is than the baseline; null if a chart cannot show that number.</summary>
    [JsonIgnore]
    public double? Gain => Ratio is > 0 and < double.PositiveInfinity ? Better == Better.More ? Ratio : 1 / Ratio : null;

    private string TextOf(double value) => double.IsNaN(value) ? "failed" : value.ToString(Format, CultureInfo.InvariantCulture);
}
