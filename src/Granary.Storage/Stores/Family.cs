namespace Granary.Storage.Stores;

/// <summary>One of the ordered tables of a store.</summary>
public enum Family
{
    /// <summary>Key → its current version and its version chain, see <see cref="Replicas.Versions.LatestEntry"/>.</summary>
    Latest,

    /// <summary>
    /// (Key, mod revision descending) → the location of that version and of some later ones, see
    /// <see cref="Replicas.Versions.HistoryEntry"/>.
    /// </summary>
    History,

    /// <summary>
    /// (Revision, sub-revision) → the change and the version that it superseded, see <see cref="Replicas.Versions.StoredEvent"/>.
    /// </summary>
    Events,

    /// <summary>Lease → the time to live that it was granted.</summary>
    Leases,

    /// <summary>(Lease, key) for every key that is attached to a lease.</summary>
    LeaseKeys,

    /// <summary>Store-wide state: revision, applied index, compaction, range map.</summary>
    Meta,

    /// <summary>Users, roles and the authentication state, see <see cref="Replicas.Records.AuthRecords"/>.</summary>
    Auth,
}
