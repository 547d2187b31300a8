namespace Granary.TestBank.Shapes;

/// <summary>A state that is a number.</summary>
internal sealed class RootNumberGrain : ShapeGrain<long>
{
    protected override long Sample() => long.MinValue;
}

/// <summary>A state that is a struct.</summary>
internal sealed class RootStructGrain : ShapeGrain<Iban>
{
    protected override Iban Sample() => new("DE02");
}

/// <summary>A state that is a list.</summary>
internal sealed class RootListGrain : ShapeGrain<List<Asset>>
{
    protected override List<Asset> Sample() => [new Share("s", 1), new Bond("b", 0.01m)];
}

/// <summary>A state that is a dictionary.</summary>
internal sealed class RootDictionaryGrain : ShapeGrain<Dictionary<int, Money>>
{
    protected override Dictionary<int, Money> Sample() => new() { [1] = new(1.5m, "EUR") };
}

/// <summary>A state that is a subtype of the declared record.</summary>
internal sealed class RootSubtypeGrain : ShapeGrain<Bond>
{
    protected override Bond Sample() => new CallableBond("c", 0.04m, new DateOnly(2030, 1, 1));
}
