using Google.Protobuf;
using Granary.Mvcc.Keys;

namespace Granary.Mvcc.Evaluation;

/// <summary>A summary of the keys that are attached to a lease.</summary>
/// <param name="Count">The number of keys.</param>
/// <param name="First">The first key; empty if there is none.</param>
/// <param name="Last">The last key.</param>
public readonly record struct AttachedCount(int Count, ByteString First, ByteString Last)
{
    /// <summary>The range from the first key to the last.</summary>
    public KeyRange Within => new(First, KeyRange.Successor(Last));

    /// <param name="keys">The keys, in key order.</param>
    public static AttachedCount Of(IReadOnlyList<ByteString> keys) =>
        keys.Count == 0 ? new AttachedCount(0, ByteString.Empty, ByteString.Empty) : new AttachedCount(keys.Count, keys[0], keys[^1]);
}
