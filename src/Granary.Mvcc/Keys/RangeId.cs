namespace Granary.Mvcc.Keys;

/// <summary>Identifies a range for as long as it is in the range map.</summary>
public readonly record struct RangeId(long Value)
{
    public override string ToString() => Value.ToString(System.Globalization.CultureInfo.InvariantCulture);
}
