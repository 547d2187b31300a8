using System.Globalization;

namespace Granary.Replication;

/// <summary>The position of a record in the commit log, on every engine. A record creates any number of revisions.</summary>
public readonly record struct RecordIndex(long Value) : IComparable<RecordIndex>
{
    public static RecordIndex MaxValue => new(long.MaxValue);

    /// <summary>Converts a literal. A <c>long</c> needs the constructor, because it could be any other counter.</summary>
    public static implicit operator RecordIndex(int value) => new(value);

    public static RecordIndex operator +(RecordIndex start, int count) => new(start.Value + count);

    public static RecordIndex operator -(RecordIndex start, int count) => new(start.Value - count);

    public static RecordIndex operator ++(RecordIndex index) => index + 1;

    public static bool operator <(RecordIndex left, RecordIndex right) => left.Value < right.Value;

    public static bool operator >(RecordIndex left, RecordIndex right) => left.Value > right.Value;

    public static bool operator <=(RecordIndex left, RecordIndex right) => left.Value <= right.Value;

    public static bool operator >=(RecordIndex left, RecordIndex right) => left.Value >= right.Value;

    public int CompareTo(RecordIndex other) => Value.CompareTo(other.Value);

    public override string ToString() => Value.ToString(CultureInfo.InvariantCulture);
}
