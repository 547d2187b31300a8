namespace Granary.Benchmarks.Providers;

/// <summary>The grain state used in the comparison.</summary>
[GenerateSerializer]
internal sealed class ComparedState
{
    [Id(0)]
    public byte[] Bytes { get; set; } = [];
}
