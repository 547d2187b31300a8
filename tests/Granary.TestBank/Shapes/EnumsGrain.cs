namespace Granary.TestBank.Shapes;

/// <summary>Enums: named, unnamed, combined, and wider than 32 bits.</summary>
internal sealed class EnumsGrain : ShapeGrain<Enums>
{
    protected override Enums Sample() => new()
    {
        Named = Color.Blue,
        Unnamed = (Color)42,
        Present = Color.Red,
        Absent = null,
        Combined = Rights.Read | Rights.Own,
        Items = [Color.Green, Color.Red],
        Day = DayOfWeek.Friday,
    };
}

[GenerateSerializer]
internal sealed class Enums
{
    [Id(0)]
    public Color Named { get; set; }

    [Id(1)]
    public Color Unnamed { get; set; }

    [Id(2)]
    public Color? Present { get; set; }

    [Id(3)]
    public Color? Absent { get; set; }

    [Id(4)]
    public Rights Combined { get; set; }

    [Id(5)]
    public List<Color>? Items { get; set; }

    [Id(6)]
    public DayOfWeek Day { get; set; }
}

internal enum Color
{
    Red,
    Green,
    Blue = -3,
}

[Flags]
internal enum Rights : long
{
    None = 0,
    Read = 1,
    Own = 1L << 62,
}
