namespace Granary.Orleans.Moving.Phases;

/// <summary>What a start must do about one provider.</summary>
internal enum Verdict
{
    Serve,

    /// <summary>Record the move and the old store's content.</summary>
    Begin,

    /// <summary>Serve, if the old store has not changed.</summary>
    Continue,

    /// <summary>Both stores have data of their own, so the user must give up one.</summary>
    Choose,

    /// <summary>Granary's data is outdated, and a new attempt discards it.</summary>
    StartOver,

    /// <summary>Copy the data to the old provider, if that has not changed.</summary>
    CopyBack,

    RefuseUsedStore,
    RefuseRehearsed,
    RefuseUnfinished,
    RefuseOldProvider,
    RefuseMissing,
    RefuseExcluded,
    RefuseLeft,
}
