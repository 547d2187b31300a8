using Google.Protobuf;
using Granary.Mvcc.Keys;

namespace Granary.Storage.Replicas.Views;

/// <summary>Disjoint spans of keys in which scans have found only deleted entries, and in which no key has been created since.</summary>
/// <remarks>It is a bounded cache: a span that is dropped is scanned once more. Its owner's lock guards it.</remarks>
internal sealed class EmptySpans
{
    private const int MaxSpans = 256;

    // Each span costs a scan one more store cursor, so one that is being filled again must not break into many.
    private const int MaxSplits = 4;

    private readonly List<Entry> _spans = [];
    private long _additions;

    /// <summary>May be read without the lock.</summary>
    public bool IsEmpty => _spans.Count == 0;

    /// <summary>Returns the first span that ends after a key.</summary>
    public EmptySpan? FirstAfter(ByteString key) => IndexAfter(key) is var index && index < _spans.Count ? _spans[index].Span : null;

    /// <summary>Adds a span, and merges it with those that it touches.</summary>
    public void Add(EmptySpan span)
    {
        var first = IndexAfter(span.Start);
        if (first > 0 && span.Start.Equals(_spans[first - 1].Span.End))
        {
            first--;
        }

        var (start, end) = span;
        while (first < _spans.Count && (end is null || KeyRange.Compare(_spans[first].Span.Start, end) <= 0))
        {
            var touched = _spans[first].Span;
            start = KeyRange.Compare(touched.Start, start) < 0 ? touched.Start : start;
            end = end is not null && touched.EndsAfter(end) ? touched.End : end;
            _spans.RemoveAt(first);
        }

        Insert(first, new Entry(new EmptySpan(start, end), Splits: 0, ++_additions));
    }

    /// <summary>Takes a created key out of its span.</summary>
    public void Remove(ByteString key)
    {
        var index = IndexAfter(key);
        if (index == _spans.Count || !_spans[index].Span.Contains(key))
        {
            return;
        }

        var (span, splits, addedAt) = _spans[index];
        _spans.RemoveAt(index);

        // Keys that grow with time are created at the end of their deleted predecessors, so the first part is the one to keep.
        var next = KeyRange.Successor(key);
        if (splits < MaxSplits && span.EndsAfter(next))
        {
            _spans.Insert(index, new Entry(span with { Start = next }, splits + 1, addedAt));
        }

        if (!span.Start.Equals(key))
        {
            Insert(index, new Entry(span with { End = key }, splits + 1, addedAt));
        }
    }

    public void Clear() => _spans.Clear();

    private void Insert(int index, Entry entry)
    {
        _spans.Insert(index, entry);
        if (_spans.Count > MaxSpans)
        {
            _spans.Remove(_spans.MinBy(static one => one.AddedAt));
        }
    }

    private int IndexAfter(ByteString key)
    {
        var (low, high) = (0, _spans.Count);
        while (low < high)
        {
            var middle = (low + high) / 2;
            (low, high) = _spans[middle].Span.EndsAfter(key) ? (low, middle) : (middle + 1, high);
        }

        return low;
    }

    private readonly record struct Entry(EmptySpan Span, int Splits, long AddedAt);
}

/// <param name="End">The first key after the span, or null for the end of the keyspace.</param>
internal readonly record struct EmptySpan(ByteString Start, ByteString? End)
{
    public bool EndsAfter(ByteString key) => End is null || KeyRange.Compare(End, key) > 0;

    public bool Contains(ByteString key) => KeyRange.Compare(Start, key) <= 0 && EndsAfter(key);
}
