using System.Globalization;

namespace Granary.Replication.Raft.Log;

/// <summary>The position of an entry in the Raft log. An entry holds any number of records; see <see cref="RecordIndex"/>.</summary>
public readonly record struct RaftIndex(long Value) : IComparable<RaftIndex>
{
    public static RaftIndex MaxValue => new(long.MaxValue);

    /// <summary>Converts a literal. A <c>long</c> needs the constructor, because it could be any other counter.</summary>
    public static implicit operator RaftIndex(int value) => new(value);

    public static RaftIndex operator +(RaftIndex start, int count) => new(start.Value + count);

    public static RaftIndex operator -(RaftIndex start, int count) => new(start.Value - count);

    public static long operator -(RaftIndex end, RaftIndex start) => end.Value - start.Value;

    public static RaftIndex operator ++(RaftIndex index) => index + 1;

    public static RaftIndex operator --(RaftIndex index) => index - 1;

    public static bool operator <(RaftIndex left, RaftIndex right) => left.Value < right.Value;

    public static bool operator >(RaftIndex left, RaftIndex right) => left.Value > right.Value;

    public static bool operator <=(RaftIndex left, RaftIndex right) => left.Value <= right.Value;

    public static bool operator >=(RaftIndex left, RaftIndex right) => left.Value >= right.Value;

    public static RaftIndex Min(RaftIndex left, RaftIndex right) => left < right ? left : right;

    public static RaftIndex Max(RaftIndex left, RaftIndex right) => left > right ? left : right;

    public int CompareTo(RaftIndex other) => Value.CompareTo(other.Value);

    public override string ToString() => Value.ToString(CultureInfo.InvariantCulture);
}
