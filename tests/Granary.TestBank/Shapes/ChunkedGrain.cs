namespace Granary.TestBank.Shapes;

/// <summary>A state in several chunks, with characters of several bytes.</summary>
internal sealed class ChunkedGrain : ShapeGrain<Chunked>
{
    protected override Chunked Sample() => new()
    {
        Text = string.Concat(Enumerable.Range(0, 4000).Select(static number => $"\u6771\U0001F33E{number}")),
        Bytes = [.. Enumerable.Range(0, 20_000).Select(static number => (byte)(number % 251))],
        Last = new(1.5m, "EUR"),
    };
}

[GenerateSerializer]
internal sealed class Chunked
{
    [Id(0)]
    public string? Text { get; set; }

    [Id(1)]
    public byte[]? Bytes { get; set; }

    [Id(2)]
    public Money? Last { get; set; }
}
