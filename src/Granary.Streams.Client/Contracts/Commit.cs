using Granary.Mvcc.Keys;
using Granary.Protos;

namespace Granary.Streams;

/// <summary>
/// One item of a stream: the changes that one revision made to the stream's keys, or a part of them (see <see cref="HasMore"/>).
/// </summary>
/// <param name="Revision">The revision. A stream skips those that changed none of its keys.</param>
/// <param name="Events">
/// The changes in order, each with its previous key-value if one exists and has not been compacted. Do not modify them.
/// </param>
/// <param name="TraceParent">The W3C trace context of the commit's span, or null if none of its requests is sampled.</param>
[GenerateSerializer, Immutable, Alias("Granary.Commit")]
public sealed record Commit(
    [property: Id(0)] long Revision, [property: Id(1)] IReadOnlyList<Event> Events, [property: Id(2)] string? TraceParent)
{
    /// <summary>Whether this is a part of a large commit, and the next item has more events of the same revision.</summary>
    [Id(4)]
    public bool HasMore { get; init; }

    /// <summary>The ranges that a commit has changed, if it is too large to list its events. Only a fan-out gets such a commit.</summary>
    [field: NonSerialized]
    internal IReadOnlyList<KeyRange>? Unlisted { get; init; }
}
