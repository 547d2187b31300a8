using Google.Protobuf;
using Granary.Grains.Usage;
using Granary.Mvcc.Keys;
using Granary.Storage.Usage;

namespace Granary.Grains.Balancing;

/// <summary>Chooses the key at which a range is split, from samples of it.</summary>
/// <remarks>
/// The candidates lie between neighboring sampled keys. Of the acceptable ones, a key that ends with '/' wins, then the one with the fewest segments, then the
/// one with the best score. A key that txns often span is never chosen, because those txns would then need latches.
/// Neither is one among the entries of an index: the range map would keep that value after it has been deleted.
/// </remarks>
internal static class SplitPoints
{
    // The number of sampled txns that rules out a key that they span.
    private const int OftenSpanned = 3;

    // An ordinary write takes a few microseconds, but any can be preempted, so a handful of slow samples means nothing.
    private const int MinExpensive = 8;
    private const int MinCheap = 3;

    private static readonly TimeSpan Expensive = TimeSpan.FromMicroseconds(100);

    /// <summary>A key that leaves at least a quarter of the bytes on each side, or null.</summary>
    public static ByteString? BySize(IEnumerable<SampledVersion> versions, List<WriteSample> txns) =>
        Halving([.. versions.Select(static version => (version.Key, version.Bytes))], txns);

    /// <summary>A key that leaves at least a quarter of the writes on each side, or null.</summary>
    public static ByteString? ByWrites(List<WriteSample> writes, List<WriteSample> txns) => Halving([.. writes.Select(static write => (write.First, 1.0))], txns);

    /// <summary>A key that has ordinary writes on one side, and nearly all the expensive writes that they wait for on the other; or null.</summary>
    public static ByteString? Isolating(List<WriteSample> writes, List<WriteSample> txns)
    {
        var expensive = writes.Count(static write => write.Cost >= Expensive);
        if (expensive < MinExpensive)
        {
            return null;
        }

        return Choose([.. writes.Select(static write => (write.First, write.Cost >= Expensive ? 1.0 : 0))], txns, (count, weight) =>
            Cheap(count, weight) ?? Cheap(writes.Count - count, expensive - weight));

        double? Cheap(int count, double slow) => count - slow >= MinCheap && slow <= expensive / 10.0 && slow <= count / 4.0 ? count - (2 * slow) : null;
    }

    private static ByteString? Halving((ByteString Key, double Weight)[] points, List<WriteSample> txns)
    {
        var total = points.Sum(static point => point.Weight);
        return Choose(points, txns, (_, weight) => Math.Min(weight, total - weight) is var smaller && smaller >= total / 4 ? smaller : null);
    }

    /// <param name="points">The sampled keys, which are sorted in place.</param>
    /// <param name="txns">The sampled txns.</param>
    /// <param name="score">Rates a split by the number and the weight of the points before it; null if it is not acceptable.</param>
    private static ByteString? Choose((ByteString Key, double Weight)[] points, List<WriteSample> txns, Func<int, double, double?> score)
    {
        Array.Sort(points, static (left, right) => KeyRange.Compare(left.Key, right.Key));
        var candidates = new List<(ByteString Key, int Segments, double Score)>();
        var weight = 0.0;
        for (var i = 1; i < points.Length; i++)
        {
            weight += points[i - 1].Weight;
            if (!points[i].Key.Equals(points[i - 1].Key) && score(i, weight) is { } rating
                && OrleansKeys.WithoutIndexedValue(Between(points[i - 1].Key.Span, points[i].Key.Span)) is var key
                && KeyRange.Compare(points[i - 1].Key, key) < 0)
            {
                candidates.Add((key, key.Span is [.., (byte)'/'] ? key.Span.Count((byte)'/') : int.MaxValue, rating));
            }
        }

        return candidates.OrderBy(static candidate => candidate.Segments).ThenByDescending(static candidate => candidate.Score)
            .Select(static candidate => candidate.Key).FirstOrDefault(key => txns.Count(txn => Spans(txn, key)) < OftenSpanned);
    }

    /// <summary>The shortest prefix of <paramref name="right"/> that sorts after <paramref name="left"/>, extended to the next '/' if there is one.</summary>
    private static ByteString Between(ReadOnlySpan<byte> left, ReadOnlySpan<byte> right)
    {
        var common = left.CommonPrefixLength(right);
        return ByteString.CopyFrom(right[..(common + 1 + Math.Max(0, right[common..].IndexOf((byte)'/')))]);
    }

    private static bool Spans(WriteSample txn, ByteString key) => KeyRange.Compare(txn.First, key) < 0 && (txn.End is null || KeyRange.Compare(txn.End, key) > 0);
}
