namespace Granary.Orleans.Moving.Phases;

/// <summary>Where the data of one provider is, according to the store.</summary>
internal enum MovePhase
{
    /// <summary>No move has included it, and Granary has none.</summary>
    None,

    /// <summary>A move has left it out, so its data is in another provider.</summary>
    Excluded,

    /// <summary>No move has included it, but Granary has some.</summary>
    Native,

    /// <summary>Granary has copies that were taken while old silos ran.</summary>
    Rehearsal,

    /// <summary>The old provider has the states for which Granary has neither a key nor a tombstone.</summary>
    Moving,

    /// <summary>Granary has all of it, and a tombstone for each cleared state.</summary>
    Finished,

    /// <summary>Granary has all of it, and silos without the move may have cleared states.</summary>
    Alone,

    /// <summary>A release that checked nothing has finished the move. A state that Granary lacks may be cleared or left behind.</summary>
    Unchecked,

    /// <summary>The old provider has all of it again.</summary>
    Left,
}
