namespace Granary.Orleans.Clustering;

/// <summary>What the <see cref="SiloEvidence"/> shows about a silo in the membership table.</summary>
internal enum SiloVerdict
{
    SameStore,

    /// <summary>Its state is in another store.</summary>
    Foreign,

    /// <summary>It has exited, or Orleans would declare it dead.</summary>
    Gone,

    /// <summary>It has started in a store with this one's ID, and may be running. Orleans' probes decide.</summary>
    Unknown,
}
