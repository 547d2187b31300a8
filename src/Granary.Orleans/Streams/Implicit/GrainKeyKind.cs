namespace Granary.Orleans.Streams.Implicit;

/// <summary>The type of a subscriber's grain key. The names are part of the keys of subscription grains.</summary>
internal enum GrainKeyKind
{
    String,
    Guid,
    Integer,
}
