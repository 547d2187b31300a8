namespace Granary.Streams.Reading;

/// <summary>A position between two events, which is the same on every replica.</summary>
/// <param name="Revision">The revision of the next event.</param>
/// <param name="Sub">Its sub-revision: 0, except between the parts of a large commit.</param>
[GenerateSerializer, Immutable, Alias("Granary.ItemPosition")]
internal readonly record struct ItemPosition([property: Id(0)] long Revision, [property: Id(1)] int Sub = 0)
{
    public bool IsBefore(ItemPosition other) => Revision != other.Revision ? Revision < other.Revision : Sub < other.Sub;
}
