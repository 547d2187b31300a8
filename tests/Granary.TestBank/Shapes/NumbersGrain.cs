using System.Numerics;

namespace Granary.TestBank.Shapes;

/// <summary>Numbers of each type, at their limits and with their scale.</summary>
internal sealed class NumbersGrain : ShapeGrain<Numbers>
{
    protected override Numbers Sample() => new()
    {
        Byte = byte.MaxValue,
        SignedByte = sbyte.MinValue,
        Short = short.MinValue,
        UnsignedShort = ushort.MaxValue,
        Int = int.MinValue,
        UnsignedInt = uint.MaxValue,
        Longs = [long.MinValue, (1L << 53) + 1, long.MaxValue],
        UnsignedLong = ulong.MaxValue,
        Floats = [0.1f, float.MaxValue, float.NaN],
        Doubles = [0.1 + 0.2, 3, 1e-300, double.MaxValue, double.NaN, double.PositiveInfinity, double.NegativeInfinity],
        Decimals = [19.90m, -0.001m, 0.1234567890123456789012345678m, 12345678901234567890.123456789m],
        Big = BigInteger.Pow(-7, 41),
        Present = 0,
        Absent = null,
        Flag = true,
    };
}

[GenerateSerializer]
internal sealed class Numbers
{
    [Id(0)]
    public byte Byte { get; set; }

    [Id(1)]
    public sbyte SignedByte { get; set; }

    [Id(2)]
    public short Short { get; set; }

    [Id(3)]
    public ushort UnsignedShort { get; set; }

    [Id(4)]
    public int Int { get; set; }

    [Id(5)]
    public uint UnsignedInt { get; set; }

    [Id(6)]
    public long[]? Longs { get; set; }

    [Id(7)]
    public ulong UnsignedLong { get; set; }

    [Id(8)]
    public float[]? Floats { get; set; }

    [Id(9)]
    public double[]? Doubles { get; set; }

    [Id(10)]
    public decimal[]? Decimals { get; set; }

    [Id(11)]
    public BigInteger Big { get; set; }

    [Id(12)]
    public int? Present { get; set; }

    [Id(13)]
    public decimal? Absent { get; set; }

    [Id(14)]
    public bool Flag { get; set; }
}
