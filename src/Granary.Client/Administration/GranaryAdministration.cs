using Granary.Client.Connections;
using Granary.Protos;
using PermissionType = Granary.Protos.Permission.Types.Type;

namespace Granary.Client;

/// <summary>Implements the administration API on top of the client's calls.</summary>
internal sealed class GranaryAdministration(ICalls calls, TimeProvider time) : IGranaryAdministration
{
    public IKeyspaceAdministration Keyspace { get; } = new KeyspaceAdministration(calls);

    public IStoreAdministration Stores { get; } = new StoreAdministration(calls, time);

    public async Task<IReadOnlyList<Member>> ListMembersAsync(CancellationToken cancellationToken)
    {
        var request = new MemberListRequest { Linearizable = true };
        var response = await calls.Invoke(UnaryMethods.MemberList, request, cancellationToken).ConfigureAwait(false);
        return [.. response.Members.Select(Member.Of)];
    }

    public async Task<Member> AddMemberAsync(IEnumerable<string> peerUrls, bool isLearner, CancellationToken cancellationToken)
    {
        var request = new MemberAddRequest { PeerURLs = { peerUrls }, IsLearner = isLearner };
        return Member.Of((await calls.Invoke(UnaryMethods.MemberAdd, request, cancellationToken).ConfigureAwait(false)).Member);
    }

    public Task RemoveMemberAsync(ulong memberId, CancellationToken cancellationToken) =>
        calls.Invoke(UnaryMethods.MemberRemove, new MemberRemoveRequest { ID = memberId }, cancellationToken);

    public Task UpdateMemberAsync(ulong memberId, IEnumerable<string> peerUrls, CancellationToken cancellationToken) =>
        calls.Invoke(UnaryMethods.MemberUpdate, new MemberUpdateRequest { ID = memberId, PeerURLs = { peerUrls } }, cancellationToken);

    public Task PromoteMemberAsync(ulong memberId, CancellationToken cancellationToken) =>
        calls.Invoke(UnaryMethods.MemberPromote, new MemberPromoteRequest { ID = memberId }, cancellationToken);

    public Task MoveLeaderAsync(ulong memberId, CancellationToken cancellationToken) =>
        calls.Invoke(UnaryMethods.MoveLeader, new MoveLeaderRequest { TargetID = memberId }, cancellationToken);

    public Task DefragmentAsync(CancellationToken cancellationToken) =>
        calls.Invoke(UnaryMethods.Defragment, new DefragmentRequest(), cancellationToken);

    public async Task<KeyspaceHash> HashKeysAsync(long revision, CancellationToken cancellationToken) =>
        KeyspaceHash.Of(
            await calls.Invoke(UnaryMethods.HashKV, new HashKVRequest { Revision = revision }, cancellationToken).ConfigureAwait(false),
            revision);

    public async Task<uint> HashStoreAsync(CancellationToken cancellationToken) =>
        (await calls.Invoke(UnaryMethods.Hash, new HashRequest(), cancellationToken).ConfigureAwait(false)).Hash;

    public async Task<IReadOnlyList<Alarm>> ListAlarmsAsync(CancellationToken cancellationToken)
    {
        var request = new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Get };
        var response = await calls.Invoke(UnaryMethods.Alarm, request, cancellationToken).ConfigureAwait(false);
        return [.. response.Alarms.Select(static alarm => new Alarm(alarm.MemberID, (AlarmKind)alarm.Alarm))];
    }

    public async Task<bool> DisarmAsync(Alarm alarm, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(alarm);
        var request = new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Deactivate, MemberID = alarm.MemberId, Alarm = (AlarmType)alarm.Kind };
        return (await calls.Invoke(UnaryMethods.Alarm, request, cancellationToken).ConfigureAwait(false)).Alarms.Count > 0;
    }

    public async Task<bool> IsAuthenticationEnabledAsync(CancellationToken cancellationToken) =>
        (await calls.Invoke(UnaryMethods.AuthStatus, new AuthStatusRequest(), cancellationToken).ConfigureAwait(false)).Enabled;

    public Task EnableAuthenticationAsync(CancellationToken cancellationToken) =>
        calls.Invoke(UnaryMethods.AuthEnable, new AuthEnableRequest(), cancellationToken);

    public Task DisableAuthenticationAsync(CancellationToken cancellationToken) =>
        calls.Invoke(UnaryMethods.AuthDisable, new AuthDisableRequest(), cancellationToken);

    public async Task<IReadOnlyList<string>> ListUsersAsync(CancellationToken cancellationToken) =>
        (await calls.Invoke(UnaryMethods.UserList, new AuthUserListRequest(), cancellationToken).ConfigureAwait(false)).Users;

    public Task AddUserAsync(string name, string? password, CancellationToken cancellationToken) => calls.Invoke(
        UnaryMethods.UserAdd,
        new AuthUserAddRequest { Name = name, Password = password ?? "", Options = new UserAddOptions { NoPassword = password is null } },
        cancellationToken);

    public Task RemoveUserAsync(string name, CancellationToken cancellationToken) =>
        calls.Invoke(UnaryMethods.UserDelete, new AuthUserDeleteRequest { Name = name }, cancellationToken);

    public Task ChangePasswordAsync(string name, string password, CancellationToken cancellationToken) =>
        calls.Invoke(
            UnaryMethods.UserChangePassword, new AuthUserChangePasswordRequest { Name = name, Password = password }, cancellationToken);

    public async Task<IReadOnlyList<string>> GetRolesOfAsync(string user, CancellationToken cancellationToken) =>
        (await calls.Invoke(UnaryMethods.UserGet, new AuthUserGetRequest { Name = user }, cancellationToken).ConfigureAwait(false)).Roles;

    public Task GrantRoleAsync(string user, string role, CancellationToken cancellationToken) =>
        calls.Invoke(UnaryMethods.UserGrantRole, new AuthUserGrantRoleRequest { User = user, Role = role }, cancellationToken);

    public Task RevokeRoleAsync(string user, string role, CancellationToken cancellationToken) =>
        calls.Invoke(UnaryMethods.UserRevokeRole, new AuthUserRevokeRoleRequest { Name = user, Role = role }, cancellationToken);

    public async Task<IReadOnlyList<string>> ListRolesAsync(CancellationToken cancellationToken) =>
        (await calls.Invoke(UnaryMethods.RoleList, new AuthRoleListRequest(), cancellationToken).ConfigureAwait(false)).Roles;

    public Task AddRoleAsync(string role, CancellationToken cancellationToken) =>
        calls.Invoke(UnaryMethods.RoleAdd, new AuthRoleAddRequest { Name = role }, cancellationToken);

    public Task RemoveRoleAsync(string role, CancellationToken cancellationToken) =>
        calls.Invoke(UnaryMethods.RoleDelete, new AuthRoleDeleteRequest { Role = role }, cancellationToken);

    public async Task<IReadOnlyList<Permission>> GetPermissionsAsync(string role, CancellationToken cancellationToken)
    {
        var response = await calls.Invoke(UnaryMethods.RoleGet, new AuthRoleGetRequest { Role = role }, cancellationToken)
            .ConfigureAwait(false);
        return [.. response.Perm.Select(static one => new Permission(KeyRange.Of(one.Key, one.RangeEnd), (PermissionKind)one.PermType))];
    }

    public Task GrantPermissionAsync(string role, Permission permission, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(permission);
        var granted = new Protos.Permission { PermType = (PermissionType)permission.Kind, Key = permission.Keys.Key.Wrapped, RangeEnd = permission.Keys.End.Wrapped };
        return calls.Invoke(
            UnaryMethods.RoleGrantPermission, new AuthRoleGrantPermissionRequest { Name = role, Perm = granted }, cancellationToken);
    }

    public Task RevokePermissionAsync(string role, KeyRange keys, CancellationToken cancellationToken) => calls.Invoke(
        UnaryMethods.RoleRevokePermission, new AuthRoleRevokePermissionRequest { Role = role, Key = keys.Key.Wrapped, RangeEnd = keys.End.Wrapped }, cancellationToken);
}
