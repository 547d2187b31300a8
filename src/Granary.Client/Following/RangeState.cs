using System.Collections.Immutable;

namespace Granary.Client;

/// <summary>The contents of a key range at one revision.</summary>
/// <param name="Revision">The revision.</param>
/// <param name="Pairs">All key-values of the range, sorted by key. The dictionary is immutable and safe to keep.</param>
public sealed record RangeState(long Revision, ImmutableSortedDictionary<Bytes, KeyValue> Pairs)
{
    internal RangeState With(WatchUpdate update)
    {
        var keyValues = Pairs.ToBuilder();
        foreach (var change in update.Events)
        {
            if (change.IsDeletion)
            {
                keyValues.Remove(change.Key);
            }
            else
            {
                keyValues[change.Key] = change.KeyValue;
            }
        }

        return new RangeState(update.Revision, keyValues.ToImmutable());
    }
}
