using System.Text;
using Orleans.Runtime;

namespace Granary.Orleans.Indexes;

/// <summary>What one version of a state has for each index that may cover it, by the encodings of the values.</summary>
internal sealed record IndexedValues(StateIndex[] Indexes, Dictionary<string, object>[] Values)
{
    // A txn can have each value four times: in the old entry, in the new one, and at both ends of a condition.
    private const int MaxBytes = 192 << 10;

    public int Count => Values.Sum(static ofIndex => ofIndex.Count);

    /// <exception cref="ArgumentException">The indexes cannot take the state.</exception>
    public static IndexedValues Of(StateIndex[] indexes, object? state, GrainId grain)
    {
        var indexed = new IndexedValues(indexes, Array.ConvertAll(indexes, index => index.ValuesOf(state)));
        if (indexed.Count > StateIndex.MaxValues)
        {
            throw new ArgumentException(
                $"The state of {grain} has {indexed.Count} indexed values, and the limit is {StateIndex.MaxValues}.");
        }

        var bytes = indexed.Values.Sum(static ofIndex => ofIndex.Keys.Sum(Encoding.UTF8.GetByteCount));
        return bytes <= MaxBytes ? indexed : throw new ArgumentException(
            $"The indexed values of {grain} take {bytes} bytes in their keys, and the limit is {MaxBytes}. Index shorter values.");
    }

    /// <summary>Whether both have the same unique values. Null stands for a version whose values are unknown.</summary>
    public bool HasClaimsOf(IndexedValues? other)
    {
        for (var i = 0; i < Indexes.Length; i++)
        {
            if (Indexes[i].IsUnique && (other?.Values[i].Count != Values[i].Count || !Values[i].Keys.All(other.Values[i].ContainsKey)))
            {
                return false;
            }
        }

        return true;
    }

    public bool Has(int index, string encoded) => Values[index].ContainsKey(encoded);
}
