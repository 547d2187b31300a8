using System.Globalization;

namespace Granary.Replication;

/// <summary>The number of a term, which has at most one leader.</summary>
public readonly record struct TermNumber(long Value) : IComparable<TermNumber>
{
    /// <summary>Converts a literal. A <c>long</c> needs the constructor, because it could be any other counter.</summary>
    public static implicit operator TermNumber(int value) => new(value);

    public static TermNumber operator +(TermNumber start, int count) => new(start.Value + count);

    public static TermNumber operator -(TermNumber start, int count) => new(start.Value - count);

    public static bool operator <(TermNumber left, TermNumber right) => left.Value < right.Value;

    public static bool operator >(TermNumber left, TermNumber right) => left.Value > right.Value;

    public static bool operator <=(TermNumber left, TermNumber right) => left.Value <= right.Value;

    public static bool operator >=(TermNumber left, TermNumber right) => left.Value >= right.Value;

    public int CompareTo(TermNumber other) => Value.CompareTo(other.Value);

    public override string ToString() => Value.ToString(CultureInfo.InvariantCulture);
}
