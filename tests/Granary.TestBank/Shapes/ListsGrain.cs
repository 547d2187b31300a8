using System.Collections.Concurrent;
using System.Collections.ObjectModel;

namespace Granary.TestBank.Shapes;

/// <summary>Arrays and the mutable collections, also nested and behind interfaces.</summary>
internal sealed class ListsGrain : ShapeGrain<Lists>
{
    protected override Lists Sample() => new()
    {
        Array = ["a", null, "c"],
        Jagged = [[1, 2], [], [3]],
        Grid = new[,] { { 1, 2, 3 }, { 4, 5, 6 } },
        Empty = [],
        Nested = [[new(1.5m, "EUR")], []],
        Set = ["b", "a"],
        Sorted = [3, 1, 2],
        Queue = new([1, 2, 3]),
        Stack = new([1, 2, 3]),
        Linked = new(["first", "last"]),
        Collection = [1, 2],
        ReadOnly = new([1, 2]),
        ConcurrentQueue = new([1, 2]),
        ListAsInterface = new List<int> { 1, 2 },
        ArrayAsInterface = "a b".Split(),
        Sequence = new List<int> { 3, 4 },
        SetAsInterface = new SortedSet<int> { 2, 1 },
    };
}

[GenerateSerializer]
internal sealed class Lists
{
    [Id(0)]
    public string?[]? Array { get; set; }

    [Id(1)]
    public int[][]? Jagged { get; set; }

    [Id(2)]
    public int[,]? Grid { get; set; }

    [Id(3)]
    public List<int>? Empty { get; set; }

    [Id(4)]
    public List<List<Money>>? Nested { get; set; }

    [Id(5)]
    public HashSet<string>? Set { get; set; }

    [Id(6)]
    public SortedSet<int>? Sorted { get; set; }

    [Id(7)]
    public Queue<int>? Queue { get; set; }

    [Id(8)]
    public Stack<int>? Stack { get; set; }

    [Id(9)]
    public LinkedList<string>? Linked { get; set; }

    [Id(10)]
    public Collection<int>? Collection { get; set; }

    [Id(11)]
    public ReadOnlyCollection<int>? ReadOnly { get; set; }

    [Id(12)]
    public ConcurrentQueue<int>? ConcurrentQueue { get; set; }

    [Id(13)]
    public IList<int>? ListAsInterface { get; set; }

    [Id(14)]
    public IReadOnlyList<string>? ArrayAsInterface { get; set; }

    [Id(15)]
    public IEnumerable<int>? Sequence { get; set; }

    [Id(16)]
    public ISet<int>? SetAsInterface { get; set; }
}
