using System.Collections.Concurrent;

namespace Granary.TestBank.Shapes;

/// <summary>Dictionaries of each class, also nested and behind interfaces.</summary>
internal sealed class DictionariesGrain : ShapeGrain<Dictionaries>
{
    protected override Dictionaries Sample() => new()
    {
        Empty = [],
        Records = new() { ["some"] = new(1.5m, "EUR"), ["none"] = null },
        Nested = new() { ["a"] = new() { [1] = ["x", "y"] } },
        Sorted = new() { [2] = "b", [1] = "a" },
        SortedList = new() { [2] = "b", [1] = "a" },
        Concurrent = new() { ["a"] = 1, ["b"] = 2 },
        AsInterface = new SortedDictionary<int, int> { [1] = 2 },
        AsReadOnlyInterface = new Dictionary<string, int> { ["a"] = 1 },
        IgnoringCase = { ["Key"] = 1 },
    };
}

[GenerateSerializer]
internal sealed class Dictionaries
{
    [Id(0)]
    public Dictionary<string, int>? Empty { get; set; }

    [Id(1)]
    public Dictionary<string, Money?>? Records { get; set; }

    [Id(2)]
    public Dictionary<string, Dictionary<int, List<string>>>? Nested { get; set; }

    [Id(3)]
    public SortedDictionary<int, string>? Sorted { get; set; }

    [Id(4)]
    public SortedList<int, string>? SortedList { get; set; }

    [Id(5)]
    public ConcurrentDictionary<string, int>? Concurrent { get; set; }

    [Id(6)]
    public IDictionary<int, int>? AsInterface { get; set; }

    [Id(7)]
    public IReadOnlyDictionary<string, int>? AsReadOnlyInterface { get; set; }

    [Id(8)]
    public Dictionary<string, int> IgnoringCase { get; set; } = new(StringComparer.OrdinalIgnoreCase);
}
