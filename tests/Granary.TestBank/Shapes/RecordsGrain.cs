namespace Granary.TestBank.Shapes;

/// <summary>Records, structs, tuples, and nested and generic classes.</summary>
internal sealed class RecordsGrain : ShapeGrain<Records>
{
    protected override Records Sample() => new()
    {
        Positional = new(19.90m, "EUR"),
        Nested = new(new Iban("DE02"), new Money(0.5m, "USD"), ["rent"]) { Reference = "May", Note = null },
        Struct = new("DE03"),
        NullableStruct = new("DE04"),
        Tuple = (2, "two"),
        ClassTuple = new(1, new Money(1.5m, "CHF")),
        Pair = new("a", 1),
        Generic = new() { Content = new(2.5m, "GBP"), Stamp = new() { Number = 7 } },
    };
}

[GenerateSerializer]
internal sealed class Records
{
    [Id(0)]
    public Money? Positional { get; set; }

    [Id(1)]
    public Transfer? Nested { get; set; }

    [Id(2)]
    public Iban Struct { get; set; }

    [Id(3)]
    public Iban? NullableStruct { get; set; }

    [Id(4)]
    public (int Count, string? Name) Tuple { get; set; }

    [Id(5)]
    public Tuple<int, Money>? ClassTuple { get; set; }

    [Id(6)]
    public KeyValuePair<string, int> Pair { get; set; }

    [Id(7)]
    public Envelope<Money>? Generic { get; set; }
}

[GenerateSerializer]
internal sealed record Money(decimal Amount, string Currency);

[GenerateSerializer]
internal readonly record struct Iban(string Text);

[GenerateSerializer]
internal sealed record Transfer(Iban To, Money Sum, List<string> Tags)
{
    [Id(0)]
    public required string Reference { get; init; }

    [Id(1)]
    public string? Note { get; init; } = "initial";
}

[GenerateSerializer]
internal sealed class Envelope<T>
{
    [Id(0)]
    public T? Content { get; set; }

    [Id(1)]
    public Postmark? Stamp { get; set; }

    [GenerateSerializer]
    internal sealed class Postmark
    {
        [Id(0)]
        public int Number { get; set; }
    }
}
