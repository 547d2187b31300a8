using Google.Protobuf;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Streams.Reading;

namespace Granary.Streams.Remote;

/// <summary>A whole commit or a gap in a <see cref="WatchFeed"/>, from which each cursor takes the items of its keys.</summary>
internal sealed class FeedEntry(StreamItem whole)
{
    private const int PartBytes = 1 << 20;
    private static readonly Comparer<ByteString> KeyOrder = Comparer<ByteString>.Create(KeyRange.Compare);

    private List<StreamItem>? _allItems;

    // The indexes of the events by key. A deletion can have millions of events, each for the cursor of another grain.
    private int[]? _byKey;

    /// <summary>The revision after the entry.</summary>
    public long Next => whole.Next.Revision;

    public int SizeBytes => whole.SizeBytes;

    /// <summary>Returns the items for a cursor that is before <see cref="Next"/>.</summary>
    /// <param name="keys">The cursor's keys, or null if they are those of the feed.</param>
    public List<StreamItem> ItemsOf(KeyRange? keys, long position)
    {
        if (whole.Commit is not { Events: var events })
        {
            return [whole with { Revision = position }];
        }

        return keys is { } range ? Split(Select(events, range)) : _allItems ??= Split(events);
    }

    private List<Event> Select(IReadOnlyList<Event> events, KeyRange keys)
    {
        _byKey ??= [.. Enumerable.Range(0, events.Count).OrderBy(index => events[index].Kv.Key, KeyOrder)];
        var first = SortedSearch.CountLeading(_byKey, index => KeyRange.Compare(events[index].Kv.Key, keys.Start) < 0);
        var matching = _byKey.Skip(first).TakeWhile(index => keys.Contains(events[index].Kv.Key));
        return [.. matching.Order().Select(index => events[index])];
    }

    private List<StreamItem> Split(IReadOnlyList<Event> events)
    {
        List<StreamItem> parts = [];
        for (var end = 0; end < events.Count;)
        {
            List<Event> part = [];
            for (var bytes = 0L; end < events.Count && bytes < PartBytes; end++)
            {
                part.Add(events[end]);
                bytes += EventSize.WithEnvelope(events[end]);
            }

            var item = StreamItem.Of(whole.Revision, part, traceParent: null);
            if (end < events.Count)
            {
                item = item with { Next = new ItemPosition(whole.Revision, end), Commit = item.Commit! with { HasMore = true } };
            }

            parts.Add(item);
        }

        return parts;
    }
}
