using Google.Protobuf;
using Granary.Protos;

namespace Granary.Streams;

/// <summary>
/// One item of a stream: the changes that one revision made to the stream's keys, or a part of them (see <see cref="HasMore"/>).
/// </summary>
/// <param name="Revision">The revision. A silo's stream has every revision, and other streams those that changed their keys.</param>
/// <param name="Events">
/// The changes in order, each with its previous key-value if one exists and has not been compacted. Do not modify them.
/// </param>
/// <param name="TraceParent">The W3C trace context of the commit's span, or null if none of its requests is sampled.</param>
/// <param name="Unlisted">
/// Null, unless the commit is in a silo's stream and too large to list its events. It then holds the ranges in which keys changed; watch
/// from this revision to read the events.
/// </param>
[GenerateSerializer, Immutable, Alias("Granary.Commit")]
public sealed record Commit(
    [property: Id(0)] long Revision,
    [property: Id(1)] IReadOnlyList<Event> Events,
    [property: Id(2)] string? TraceParent,
    [property: Id(3)] IReadOnlyList<CommitRange>? Unlisted = null)
{
    /// <summary>False if the commit is too large to carry the previous key-values. A watch from <see cref="Revision"/> returns them.</summary>
    public bool HasPrevious => Unlisted is null;

    /// <summary>Whether this is a part of a large commit, and the next item has more events of the same revision.</summary>
    [Id(4)]
    public bool HasMore { get; init; }
}

/// <summary>A key range in the commit stream.</summary>
/// <param name="Key">The inclusive start of the range.</param>
/// <param name="RangeEnd">
/// The exclusive end, encoded as etcd's <c>range_end</c>: empty for a single key, or one zero byte for no upper bound.
/// </param>
[GenerateSerializer, Immutable, Alias("Granary.CommitRange")]
public readonly record struct CommitRange([property: Id(0)] ByteString Key, [property: Id(1)] ByteString RangeEnd);
