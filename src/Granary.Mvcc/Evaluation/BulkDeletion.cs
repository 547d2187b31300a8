using Google.Protobuf;
using Granary.Mvcc.Keys;

namespace Granary.Mvcc.Evaluation;

/// <summary>
/// A commit's deletion of all keys in a range, or of all keys attached to a lease, so that neither the log nor memory has to hold each key.
/// The keys follow from the state before the commit and from the commit's earlier changes.
/// </summary>
/// <param name="Keys">The range; null if a lease's keys are deleted.</param>
/// <param name="Lease">The lease whose keys are deleted, if any.</param>
/// <param name="Count">The number of keys. Each takes a sub-revision, in key order.</param>
/// <param name="Within">A range that contains all the keys. For a lease, it spans from the first key to the last.</param>
public sealed record BulkDeletion(KeyRange? Keys, long Lease, int Count, KeyRange Within)
{
    public static BulkDeletion OfRange(KeyRange keys, int count) => new(keys, 0, count, keys);

    public static BulkDeletion OfLease(long lease, in AttachedCount attached) => new(null, lease, attached.Count, attached.Within);

    /// <summary>Whether the deletion covers a key that is attached to the given lease (0 for none).</summary>
    public bool Covers(ReadOnlySpan<byte> key, long lease) => Keys is { } keys ? keys.Contains(key) : lease == Lease;

    /// <inheritdoc cref="Covers(ReadOnlySpan{byte}, long)"/>
    public bool Covers(ByteString key, long lease) => Covers(key.Span, lease);
}
