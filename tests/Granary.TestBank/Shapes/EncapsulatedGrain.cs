namespace Granary.TestBank.Shapes;

/// <summary>Members without a public setter, also in a base class, and a class whose constructor sets its members.</summary>
internal sealed class EncapsulatedGrain : ShapeGrain<Vault>
{
    protected override Vault Sample()
    {
        var vault = new Vault { Field = 3 };
        vault.Deposit(new Coin("gold", 31));
        vault.Deposit(new Coin("silver", 28));
        return vault;
    }
}

[GenerateSerializer]
internal abstract class Versioned
{
    [Id(0)]
    public int Version { get; private set; }

    protected void Advance() => Version++;
}

[GenerateSerializer]
internal sealed class Vault : Versioned
{
    [Id(0)]
    public int Field;

    [Id(1)]
    private readonly List<Coin> _coins = [];

    [Id(2)]
    private int _grams;

    public IReadOnlyList<Coin> Coins => _coins;

    [Id(3)]
    public List<string> Log { get; } = ["opened"];

    [Id(4)]
    public string? LastMetal { get; private set; }

    [Id(5)]
    internal bool IsUsed { get; set; }

    public bool IsHeavy => _grams > 50;

    public void Deposit(Coin coin)
    {
        _coins.Add(coin);
        _grams += coin.Grams;
        Log.Add(coin.Metal);
        LastMetal = coin.Metal;
        IsUsed = true;
        Advance();
    }
}

[GenerateSerializer]
internal sealed class Coin(string metal, int grams)
{
    [Id(0)]
    public string Metal { get; } = metal;

    [Id(1)]
    public int Grams { get; } = grams;
}
