namespace Granary.Client;

/// <summary>
/// Administers a cluster: members, alarms, disk space, users, roles and permissions. When authentication is enabled, most operations
/// require the <c>root</c> role.
/// </summary>
/// <remarks>Every method throws <see cref="GranaryException"/> if the server rejects the request or does not respond in time.</remarks>
/// <example>
/// <code>
/// var admin = client.Administration;
/// await admin.AddRoleAsync("reader");
/// await admin.GrantPermissionAsync("reader", new Permission(KeyRange.Prefix("config/"), PermissionKind.Read));
/// await admin.AddUserAsync("app", password);
/// await admin.GrantRoleAsync("app", "reader");
/// </code>
/// </example>
public interface IGranaryAdministration
{
    /// <summary>Key ranges, usage and limits. etcd does not have them.</summary>
    IKeyspaceAdministration Keyspace { get; }

    /// <summary>The named stores of a Raft cluster. etcd does not have them.</summary>
    IStoreAdministration Stores { get; }

    /// <summary>Lists the members of the cluster.</summary>
    Task<IReadOnlyList<Member>> ListMembersAsync(CancellationToken cancellationToken = default);

    /// <summary>Adds a member to the cluster.</summary>
    /// <param name="peerUrls">The URLs at which the other members will reach the new member.</param>
    /// <param name="isLearner">Whether to add it as a learner, which replicates the log but cannot vote or become the leader.</param>
    /// <param name="cancellationToken">A token that cancels the request.</param>
    /// <returns>The new member. Its name is empty until it has started.</returns>
    Task<Member> AddMemberAsync(IEnumerable<string> peerUrls, bool isLearner = false, CancellationToken cancellationToken = default);

    /// <summary>Removes a member from the cluster. The member's process exits.</summary>
    Task RemoveMemberAsync(ulong memberId, CancellationToken cancellationToken = default);

    /// <summary>Changes the peer URLs of a member.</summary>
    Task UpdateMemberAsync(ulong memberId, IEnumerable<string> peerUrls, CancellationToken cancellationToken = default);

    /// <summary>Promotes a learner to a full member.</summary>
    Task PromoteMemberAsync(ulong memberId, CancellationToken cancellationToken = default);

    /// <summary>
    /// Transfers leadership to another member. Only the leader accepts this request, so the client tries each endpoint until it reaches the
    /// leader. An in-cluster client sends it to its own silo.
    /// </summary>
    /// <param name="memberId">The ID of the new leader, which must not be a learner.</param>
    /// <param name="cancellationToken">A token that cancels the request.</param>
    Task MoveLeaderAsync(ulong memberId, CancellationToken cancellationToken = default);

    /// <summary>
    /// Reclaims the disk space of deleted and compacted data on the server that receives the request. That is any one of the client's
    /// endpoints, so use a separate client for each member. etcd blocks other requests while it defragments.
    /// </summary>
    /// <remarks>
    /// A large store takes minutes, so set <see cref="GranaryClientOptions.CallTimeout"/> accordingly. The server continues to defragment
    /// after the call times out.
    /// </remarks>
    Task DefragmentAsync(CancellationToken cancellationToken = default);

    /// <summary>Computes a hash of all key-values at a revision, on the server that receives the request.</summary>
    /// <param name="revision">The revision, or 0 for the latest.</param>
    /// <param name="cancellationToken">A token that cancels the request.</param>
    /// <exception cref="CompactedException">The revision has been compacted.</exception>
    Task<KeyspaceHash> HashKeysAsync(long revision = 0, CancellationToken cancellationToken = default);

    /// <summary>
    /// Computes a hash of the entire store of the server that receives the request. The hash changes with every write; to compare members,
    /// use <see cref="HashKeysAsync(long, CancellationToken)"/>.
    /// </summary>
    Task<uint> HashStoreAsync(CancellationToken cancellationToken = default);

    /// <summary>Lists the active alarms.</summary>
    Task<IReadOnlyList<Alarm>> ListAlarmsAsync(CancellationToken cancellationToken = default);

    /// <summary>Disarms an alarm.</summary>
    /// <returns>Whether the alarm was active.</returns>
    Task<bool> DisarmAsync(Alarm alarm, CancellationToken cancellationToken = default);

    /// <summary>Returns whether authentication is enabled.</summary>
    Task<bool> IsAuthenticationEnabledAsync(CancellationToken cancellationToken = default);

    /// <summary>Enables authentication. The user <c>root</c> must already exist and have the <c>root</c> role.</summary>
    Task EnableAuthenticationAsync(CancellationToken cancellationToken = default);

    /// <summary>Disables authentication.</summary>
    Task DisableAuthenticationAsync(CancellationToken cancellationToken = default);

    /// <summary>Lists the names of all users.</summary>
    Task<IReadOnlyList<string>> ListUsersAsync(CancellationToken cancellationToken = default);

    /// <summary>Adds a user.</summary>
    /// <param name="name">The user's name.</param>
    /// <param name="password">The password, or null for a user who authenticates only with a client certificate.</param>
    /// <param name="cancellationToken">A token that cancels the request.</param>
    Task AddUserAsync(string name, string? password, CancellationToken cancellationToken = default);

    /// <summary>Removes a user.</summary>
    Task RemoveUserAsync(string name, CancellationToken cancellationToken = default);

    /// <summary>Changes a user's password.</summary>
    Task ChangePasswordAsync(string name, string password, CancellationToken cancellationToken = default);

    /// <summary>Lists the roles of a user.</summary>
    Task<IReadOnlyList<string>> GetRolesOfAsync(string user, CancellationToken cancellationToken = default);

    /// <summary>Grants a role to a user.</summary>
    Task GrantRoleAsync(string user, string role, CancellationToken cancellationToken = default);

    /// <summary>Revokes a role from a user.</summary>
    Task RevokeRoleAsync(string user, string role, CancellationToken cancellationToken = default);

    /// <summary>Lists the names of all roles.</summary>
    Task<IReadOnlyList<string>> ListRolesAsync(CancellationToken cancellationToken = default);

    /// <summary>Adds a role with no permissions.</summary>
    Task AddRoleAsync(string role, CancellationToken cancellationToken = default);

    /// <summary>Removes a role and revokes it from all users.</summary>
    Task RemoveRoleAsync(string role, CancellationToken cancellationToken = default);

    /// <summary>Lists the permissions of a role.</summary>
    Task<IReadOnlyList<Permission>> GetPermissionsAsync(string role, CancellationToken cancellationToken = default);

    /// <summary>Grants a permission to a role. The role may already have another permission for the same keys.</summary>
    Task GrantPermissionAsync(string role, Permission permission, CancellationToken cancellationToken = default);

    /// <summary>Revokes a role's permission for exactly this key range.</summary>
    Task RevokePermissionAsync(string role, KeyRange keys, CancellationToken cancellationToken = default);
}
