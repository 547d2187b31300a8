namespace Granary.TestBank.Shapes;

/// <summary>Objects and a dictionary that occur twice, and cycles, also through the root.</summary>
internal sealed class GraphGrain : ShapeGrain<Node>
{
    protected override Node Sample()
    {
        var root = new Node { Name = "root", Fee = new Money(1.5m, "EUR") };
        var left = new Node { Name = "left", Parent = root, Fee = root.Fee };
        var right = new Node { Name = "right", Parent = root, Fee = root.Fee with { } };
        root.Children = [left, right, left];
        left.Links = new() { ["self"] = left, ["sibling"] = right };
        right.Links = left.Links;
        return root;
    }
}

[GenerateSerializer]
internal sealed class Node
{
    [Id(0)]
    public string? Name { get; set; }

    [Id(1)]
    public Node? Parent { get; set; }

    [Id(2)]
    public List<Node> Children { get; set; } = [];

    [Id(3)]
    public Dictionary<string, Node>? Links { get; set; }

    [Id(4)]
    public Money? Fee { get; set; }
}
