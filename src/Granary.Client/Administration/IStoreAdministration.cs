using Granary.Protos.Admin;

namespace Granary.Client;

/// <summary>Administers named stores. The messages are those of Granary's <c>StoreAdmin</c> service, which document their fields.</summary>
/// <remarks>
/// The client must be connected to the default store of a Raft cluster, and needs its <c>root</c> role. A member is given by its name
/// or its hexadecimal ID. Every method throws <see cref="GranaryException"/> if the server rejects the request or does not respond in time.
/// </remarks>
/// <example>
/// <code>
/// var stores = client.Administration.Stores;
/// await stores.CreateAsync(new() { Name = "team-a" });
/// var store = await stores.WaitUntilReadyAsync("team-a");
/// await using var tenant = new GranaryClient([.. store.Endpoints]);
/// </code>
/// </example>
public interface IStoreAdministration
{
    /// <summary>Creates an empty store. <see cref="WaitUntilReadyAsync"/> waits for it, and returns its endpoints.</summary>
    Task CreateAsync(StoreCreateRequest request, CancellationToken cancellationToken = default);

    /// <summary>Checks the request, uploads a snapshot of etcd or Granary to one member, and creates a store from it.</summary>
    /// <remarks>
    /// Each endpoint must lead to one member for the whole upload. With gRPC, the call timeout applies to each chunk, and not to the
    /// restore.
    /// </remarks>
    /// <param name="request">The name, the settings and the options of the restore. Its upload ID is ignored.</param>
    /// <param name="snapshot">Read to its end, except in a dry run, and not disposed of.</param>
    /// <param name="progress">Receives the number of bytes uploaded so far.</param>
    /// <param name="cancellationToken">A token that cancels the request.</param>
    Task CreateFromSnapshotAsync(
        StoreCreateRequest request, Stream snapshot, IProgress<long>? progress = null, CancellationToken cancellationToken = default);

    /// <summary>Waits until a store admits clients and has a leader. Only the token limits the wait.</summary>
    Task<StoreStatus> WaitUntilReadyAsync(string name, CancellationToken cancellationToken = default);

    /// <summary>Waits until a store has a leader, and no replica of it is joining or leaving. Only the token limits the wait.</summary>
    Task<StoreStatus> WaitForMovesAsync(string name, CancellationToken cancellationToken = default);

    /// <summary>Lists the stores, or only those of one name, and the members.</summary>
    Task<StoreListResponse> ListAsync(string? name = null, bool includeDeleted = false, CancellationToken cancellationToken = default);

    /// <summary>Changes the settings that are present, and keeps the others.</summary>
    Task<StoreStatus> SetAsync(string name, StoreSettings settings, CancellationToken cancellationToken = default);

    /// <summary>Closes a store, whose data is kept for the server's <c>--deleted-store-retention</c>.</summary>
    /// <param name="name">The store.</param>
    /// <param name="purge">Whether to delete the data immediately. This also applies to a store that is deleted already.</param>
    /// <param name="id">The store's ID, so that a later store of the same name is not deleted; 0 for any.</param>
    /// <param name="cancellationToken">A token that cancels the request.</param>
    /// <returns>When the data will be deleted; null after a purge.</returns>
    Task<DateTimeOffset?> DeleteAsync(string name, bool purge = false, ulong id = 0, CancellationToken cancellationToken = default);

    /// <summary>Opens the last deleted store of a name again.</summary>
    Task UndeleteAsync(string name, CancellationToken cancellationToken = default);

    /// <summary>Starts to move a replica. A move to the same member rebuilds it, and a move back cancels an unfinished one.</summary>
    /// <returns>The moves that this request has added.</returns>
    Task<IReadOnlyList<PlannedMove>> MoveAsync(
        string name, string fromMember, string toMember, CancellationToken cancellationToken = default);

    /// <summary>Starts to move all replicas away from a member, which then gets no new ones.</summary>
    /// <param name="member">The member, which may be down.</param>
    /// <param name="reduce">Whether a store loses its replica if no other member can take it.</param>
    /// <param name="cancellationToken">A token that cancels the request.</param>
    /// <returns>The moves that this request has added.</returns>
    Task<IReadOnlyList<PlannedMove>> DrainAsync(string member, bool reduce = false, CancellationToken cancellationToken = default);

    /// <summary>Lets a drained member get replicas again. It moves nothing.</summary>
    Task UndoDrainAsync(string member, CancellationToken cancellationToken = default);

    /// <summary>Starts to add missing replicas, and to even out replicas and leaders. A dry run only returns the moves.</summary>
    Task<IReadOnlyList<PlannedMove>> RebalanceAsync(bool dryRun = false, CancellationToken cancellationToken = default);

    /// <summary>Continues a store without a quorum from one member's replica. Writes that only the other replicas have are lost.</summary>
    /// <param name="name">The store.</param>
    /// <param name="member">The member that has the replica.</param>
    /// <param name="bumpRevision">Unless it is 0, it is added to the revision, with a compaction, so that no client sees one twice.</param>
    /// <param name="cancellationToken">A token that cancels the request.</param>
    Task RecoverAsync(string name, string member, ulong bumpRevision = 0, CancellationToken cancellationToken = default);
}
