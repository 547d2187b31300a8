using Granary.Storage.Stores;

namespace Granary.Snapshots.Ordering;

/// <summary>Splits the keyspace into parts whose current versions take about equally long to read.</summary>
internal static class KeyParts
{
    /// <summary>The keys at which the parts after the first begin, ascending: fewer than <paramref name="parts"/>, none in a small store.</summary>
    public static List<byte[]> Cut(IStoreSnapshot snapshot, int parts)
    {
        var chunks = snapshot.Chunks(Family.Latest).OrderBy(static chunk => chunk.LastKey, Comparer<byte[]>.Create(static (x, y) => x.AsSpan().SequenceCompareTo(y))).ToList();
        var total = chunks.Sum(static chunk => chunk.Bytes);
        var cuts = new List<byte[]>();
        var before = 0L;
        foreach (var chunk in chunks)
        {
            before += chunk.Bytes;
            if (cuts.Count + 1 < parts && before >= total * (cuts.Count + 1) / parts && before < total
                && (cuts.Count == 0 || chunk.LastKey.AsSpan().SequenceCompareTo(cuts[^1]) > 0))
            {
                cuts.Add(chunk.LastKey);
            }
        }

        return cuts;
    }
}
