namespace Granary.TestBank.Shapes;

/// <summary>Values that differ from the initializers of their members, such as a saved <c>false</c>, zero or null.</summary>
internal sealed class DefaultsGrain : ShapeGrain<Defaults>
{
    protected override Defaults Sample() => new()
    {
        IsActive = false,
        Limit = 0,
        Name = null,
        Color = Color.Red,
        Replaced = ["saved"],
        Emptied = [],
        Limits = new() { ["saved"] = 2 },
        Fee = new(0.5m, "USD"),
    };
}

[GenerateSerializer]
internal sealed class Defaults
{
    [Id(0)]
    public bool IsActive { get; set; } = true;

    [Id(1)]
    public int Limit { get; set; } = 100;

    [Id(2)]
    public string? Name { get; set; } = "initial";

    [Id(3)]
    public Color Color { get; set; } = Color.Green;

    [Id(4)]
    public List<string> Replaced { get; set; } = ["initial"];

    [Id(5)]
    public List<string> Emptied { get; set; } = ["initial"];

    [Id(6)]
    public Dictionary<string, int> Limits { get; set; } = new() { ["initial"] = 1 };

    [Id(7)]
    public Money Fee { get; set; } = new(1.5m, "EUR");

    [Id(8)]
    public int Unchanged { get; set; } = 7;
}
