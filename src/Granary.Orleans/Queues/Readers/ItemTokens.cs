using Orleans.Providers.Streams.Common;
using Orleans.Runtime;

namespace Granary.Orleans.Queues.Readers;

/// <summary>The tokens that a subscriber gets with its items, and may save.</summary>
/// <remarks>
/// Entries of several streams can share a revision. Each stream's indexes therefore start at a number of its own, so that a token of one
/// stream never skips an item of another. A token of 0.2.0-alpha.0.1373 has the plain index.
/// </remarks>
internal static class ItemTokens
{
    private const int FirstStart = 1 << 30;
    private const int MaxItemsOfEntry = 1 << 20;

    public static EventSequenceTokenV2 Of(StreamId stream, long revision, int index) => new(revision, StartOf(stream) + index);

    /// <summary>Returns the item's position in its entry, or null if the token is that of another stream.</summary>
    public static int? IndexIn(StreamId stream, EventSequenceTokenV2 token)
    {
        var index = token.EventIndex < FirstStart ? token.EventIndex : token.EventIndex - StartOf(stream);
        return index is >= 0 and < MaxItemsOfEntry ? index : null;
    }

    private static int StartOf(StreamId stream) => FirstStart + (int)((uint)stream.GetHashCode() % (FirstStart - MaxItemsOfEntry));
}
