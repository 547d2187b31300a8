using Granary.Protos;

namespace Granary.Streams.Reading;

/// <summary>All items of a stream between two positions.</summary>
[GenerateSerializer, Immutable, Alias("Granary.StreamBatch")]
internal sealed record StreamBatch([property: Id(0)] ItemPosition From, [property: Id(1)] StreamItem[] Items)
{
    /// <summary>The number of failed attempts to deliver the first item.</summary>
    [Id(2)]
    public int Failures { get; init; }

    /// <summary>How many of those the subscriber's handler has caused.</summary>
    [Id(3)]
    public int HandlerFailures { get; init; }

    /// <summary>For a grain: the revision of the store's last reset, or 0. Positions are comparable while it is the same.</summary>
    [Id(4)]
    public long ResetRevision { get; init; }

    /// <summary>For a client, in the first batch of a cursor: the result of a linearizable read. An earlier release sends none.</summary>
    [Id(5)]
    public ResponseHeader? Store { get; init; }

    public ItemPosition Next => Items.Length > 0 ? Items[^1].Next : From;
}
