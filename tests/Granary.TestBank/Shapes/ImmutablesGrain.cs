using System.Collections.Immutable;

namespace Granary.TestBank.Shapes;

/// <summary>The immutable lists, sets, queues and stacks.</summary>
internal sealed class ImmutablesGrain : ShapeGrain<Immutables>
{
    protected override Immutables Sample() => new()
    {
        Array = [1, 2, 3],
        List = [new(1.5m, "EUR"), new(2.25m, "USD")],
        Set = ["a", "b"],
        SortedSet = [2, 1],
        Queue = [1, 2, 3],
        Stack = [1, 2, 3],
        AsInterface = ImmutableList.Create(4, 5),
    };
}

[GenerateSerializer]
internal sealed class Immutables
{
    [Id(0)]
    public ImmutableArray<int> Array { get; set; } = [];

    [Id(1)]
    public ImmutableList<Money>? List { get; set; }

    [Id(2)]
    public ImmutableHashSet<string>? Set { get; set; }

    [Id(3)]
    public ImmutableSortedSet<int>? SortedSet { get; set; }

    [Id(4)]
    public ImmutableQueue<int>? Queue { get; set; }

    [Id(5)]
    public ImmutableStack<int>? Stack { get; set; }

    [Id(6)]
    public IImmutableList<int>? AsInterface { get; set; }
}
