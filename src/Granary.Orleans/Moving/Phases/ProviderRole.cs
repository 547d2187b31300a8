namespace Granary.Orleans.Moving.Phases;

/// <summary>What a starting silo would do with the data of one provider.</summary>
internal enum ProviderRole
{
    MoveIn,
    Rehearsal,
    MoveBack,

    /// <summary>It serves from Granary, without a move.</summary>
    Granary,

    /// <summary>It serves from another provider, without a move.</summary>
    Other,

    /// <summary>Its grains use that storage, but it has no provider of that name.</summary>
    Missing,
}
