namespace Granary.Mvcc.Keys;

/// <summary>Identifies a range with fixed bounds. A split or a merge retires IDs and creates new ones, and no ID is used twice.</summary>
public readonly record struct RangeId(long Value)
{
    public override string ToString() => Value.ToString(System.Globalization.CultureInfo.InvariantCulture);
}
