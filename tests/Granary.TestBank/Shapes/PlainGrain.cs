namespace Granary.TestBank.Shapes;

/// <summary>Classes without Orleans' attributes.</summary>
internal sealed class PlainGrain : ShapeGrain<Plain>
{
    protected override Plain Sample() => new()
    {
        Name = "plain",
        Part = new("one", 1),
        Parts = [new("two", 2)],
        Groups = new() { [3] = [new("three", 3)] },
    };
}

internal sealed class Plain
{
    public string? Name { get; set; }

    public PlainPart? Part { get; set; }

    public List<PlainPart>? Parts { get; set; }

    public Dictionary<int, PlainPart[]>? Groups { get; set; }
}

internal sealed record PlainPart(string Name, int Count);
