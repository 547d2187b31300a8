namespace Granary.TestBank.Shapes;

/// <summary>Values whose class is not the declared one.</summary>
internal sealed class SubtypesGrain : ShapeGrain<Subtypes>
{
    protected override Subtypes Sample() => new()
    {
        Abstract = new Bond("b", 0.035m),
        Concrete = new CallableBond("c", 0.04m, new DateOnly(2030, 1, 1)),
        Interface = new Share("s", 10),
        Items = [new Share("s", 1), null, new Bond("b", 0.01m)],
        Covariant = new Share[] { new("s", 2) },
        Values = new() { ["s"] = new Share("s", 3) },
        Object = new Envelope<Asset> { Content = new Share("s", 4) },
        Objects = ["text", 12L, 0.5, true, null, new Money(1.5m, "EUR"), new List<int> { 1 }],
    };
}

[GenerateSerializer]
internal sealed class Subtypes
{
    [Id(0)]
    public Asset? Abstract { get; set; }

    [Id(1)]
    public Bond? Concrete { get; set; }

    [Id(2)]
    public IAsset? Interface { get; set; }

    [Id(3)]
    public List<Asset?>? Items { get; set; }

    [Id(4)]
    public Asset[]? Covariant { get; set; }

    [Id(5)]
    public Dictionary<string, IAsset>? Values { get; set; }

    [Id(6)]
    public object? Object { get; set; }

    [Id(7)]
    public List<object?>? Objects { get; set; }
}

internal interface IAsset
{
    string Name { get; }
}

[GenerateSerializer]
internal abstract record Asset(string Name) : IAsset;

[GenerateSerializer, Alias("bank.share")]
internal sealed record Share(string Name, int Count) : Asset(Name);

[GenerateSerializer]
internal record Bond(string Name, decimal Rate) : Asset(Name);

[GenerateSerializer]
internal sealed record CallableBond(string Name, decimal Rate, DateOnly CallDate) : Bond(Name, Rate);
