namespace Granary.TestBank.Shapes;

/// <summary>Dictionaries with each type of key.</summary>
internal sealed class KeysGrain : ShapeGrain<Keys>
{
    protected override Keys Sample() => new()
    {
        Strings = new() { [""] = 0, ["a"] = 1, ["A"] = 2, ["a.b[\"c\"]"] = 3, ["\u6771"] = 4, ["2027-01-08T10:00:00Z"] = 5 },
        Ints = new() { [7] = 1, [-1] = 2 },
        Longs = new() { [long.MaxValue] = 1 },
        Decimals = new() { [1.50m] = 1 },
        Doubles = new() { [0.1] = 1 },
        Booleans = new() { [true] = 1, [false] = 2 },
        Letters = new() { ['x'] = 1 },
        Guids = new() { [new Guid("0f8fad5b-d9cb-469f-a165-70867728950e")] = 1 },
        Enums = new() { [Color.Blue] = 1, [(Color)42] = 2 },
        Flags = new() { [Rights.Read | Rights.Own] = 1 },
        Times = new() { [DateTime.UnixEpoch.AddTicks(1)] = 1 },
        Offsets = new() { [DateTimeOffset.UnixEpoch.ToOffset(TimeSpan.FromHours(2))] = 1 },
        Dates = new() { [new DateOnly(2027, 1, 8)] = 1 },
        Durations = new() { [TimeSpan.FromMinutes(90)] = 1 },
        Links = new() { [new Uri("https://bank.example/a")] = 1 },
    };
}

[GenerateSerializer]
internal sealed class Keys
{
    [Id(0)]
    public Dictionary<string, int>? Strings { get; set; }

    [Id(1)]
    public Dictionary<int, int>? Ints { get; set; }

    [Id(2)]
    public Dictionary<long, int>? Longs { get; set; }

    [Id(3)]
    public Dictionary<decimal, int>? Decimals { get; set; }

    [Id(4)]
    public Dictionary<double, int>? Doubles { get; set; }

    [Id(5)]
    public Dictionary<bool, int>? Booleans { get; set; }

    [Id(6)]
    public Dictionary<char, int>? Letters { get; set; }

    [Id(7)]
    public Dictionary<Guid, int>? Guids { get; set; }

    [Id(8)]
    public Dictionary<Color, int>? Enums { get; set; }

    [Id(9)]
    public Dictionary<Rights, int>? Flags { get; set; }

    [Id(10)]
    public Dictionary<DateTime, int>? Times { get; set; }

    [Id(11)]
    public Dictionary<DateTimeOffset, int>? Offsets { get; set; }

    [Id(12)]
    public Dictionary<DateOnly, int>? Dates { get; set; }

    [Id(13)]
    public Dictionary<TimeSpan, int>? Durations { get; set; }

    [Id(14)]
    public Dictionary<Uri, int>? Links { get; set; }
}
