namespace Granary.Orleans.Clustering;

/// <summary>What a starting silo has found out about a silo in its membership table.</summary>
internal enum SiloVerdict
{
    SameStore,

    /// <summary>Its state is in another store.</summary>
    Foreign,

    /// <summary>It has exited, or Orleans would declare it dead.</summary>
    Gone,

    /// <summary>It has started in a store with this one's ID, and Orleans decides whether to join it.</summary>
    Unknown,
}
