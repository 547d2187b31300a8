using Google.Protobuf;
using Granary.Protos;
using Grpc.Core;

namespace Granary.Client.Connections;

/// <summary>A method of the API with one request and one response.</summary>
/// <param name="Name">The service and the method, such as <c>KV/Range</c>.</param>
/// <param name="Kind">Whether a call without a response may be retried.</param>
/// <param name="Parser">Parses the response.</param>
/// <param name="Package">The protobuf package of the service.</param>
internal sealed record UnaryMethod<TRequest, TResponse>(string Name, CallKind Kind, MessageParser<TResponse> Parser, string Package = "etcdserverpb")
    where TRequest : IMessage
    where TResponse : IMessage<TResponse>
{
    /// <summary>Whether the call can keep its member from serving, as a defragmentation does on etcd. It is never abandoned.</summary>
    public bool MayStallMember { get; } = Name == "Maintenance/Defragment" || Name.StartsWith("StoreAdmin/", StringComparison.Ordinal);

    /// <summary>Whether it changes keys. A member without a leader should reject it, instead of leaving its outcome unknown.</summary>
    public bool RequiresLeader => Kind == CallKind.Write && Name.StartsWith("KV/", StringComparison.Ordinal);

    public Method<OutgoingRequest, TResponse> Grpc { get; } = new(
        MethodType.Unary,
        $"{Package}.{Name.Split('/')[0]}",
        Name.Split('/')[1],
        OutgoingRequest.Marshaller,
        Marshallers.Create<TResponse>(static (_, _) => throw new NotSupportedException(), context => Parser.ParseFrom(context.PayloadAsReadOnlySequence())));
}

/// <summary>The methods that the client calls.</summary>
internal static class UnaryMethods
{
    public static readonly UnaryMethod<RangeRequest, RangeResponse> Range = new("KV/Range", CallKind.Read, RangeResponse.Parser);

    public static readonly UnaryMethod<PutRequest, PutResponse> Put = new("KV/Put", CallKind.Write, PutResponse.Parser);

    public static readonly UnaryMethod<DeleteRangeRequest, DeleteRangeResponse> DeleteRange =
        new("KV/DeleteRange", CallKind.Write, DeleteRangeResponse.Parser);

    public static readonly UnaryMethod<TxnRequest, TxnResponse> Txn = new("KV/Txn", CallKind.Write, TxnResponse.Parser);

    /// <summary>A txn that changes nothing.</summary>
    public static readonly UnaryMethod<TxnRequest, TxnResponse> ReadTxn = Txn with { Kind = CallKind.Read };

    public static readonly UnaryMethod<CompactionRequest, CompactionResponse> Compact =
        new("KV/Compact", CallKind.Write, CompactionResponse.Parser);

    public static readonly UnaryMethod<LeaseGrantRequest, LeaseGrantResponse> LeaseGrant =
        new("Lease/LeaseGrant", CallKind.RepeatableWrite, LeaseGrantResponse.Parser);

    public static readonly UnaryMethod<LeaseRevokeRequest, LeaseRevokeResponse> LeaseRevoke =
        new("Lease/LeaseRevoke", CallKind.RepeatableWrite, LeaseRevokeResponse.Parser);

    /// <summary>A stream with one request has one response, so on the wire it equals a unary call.</summary>
    public static readonly UnaryMethod<LeaseKeepAliveRequest, LeaseKeepAliveResponse> LeaseKeepAlive =
        new("Lease/LeaseKeepAlive", CallKind.RepeatableWrite, LeaseKeepAliveResponse.Parser);

    public static readonly UnaryMethod<LeaseTimeToLiveRequest, LeaseTimeToLiveResponse> LeaseTimeToLive =
        new("Lease/LeaseTimeToLive", CallKind.Read, LeaseTimeToLiveResponse.Parser);

    public static readonly UnaryMethod<LeaseLeasesRequest, LeaseLeasesResponse> LeaseLeases =
        new("Lease/LeaseLeases", CallKind.Read, LeaseLeasesResponse.Parser);

    public static readonly UnaryMethod<MemberListRequest, MemberListResponse> MemberList =
        new("Cluster/MemberList", CallKind.Read, MemberListResponse.Parser);

    public static readonly UnaryMethod<MemberAddRequest, MemberAddResponse> MemberAdd =
        new("Cluster/MemberAdd", CallKind.Write, MemberAddResponse.Parser);

    public static readonly UnaryMethod<MemberRemoveRequest, MemberRemoveResponse> MemberRemove =
        new("Cluster/MemberRemove", CallKind.Write, MemberRemoveResponse.Parser);

    public static readonly UnaryMethod<MemberUpdateRequest, MemberUpdateResponse> MemberUpdate =
        new("Cluster/MemberUpdate", CallKind.RepeatableWrite, MemberUpdateResponse.Parser);

    public static readonly UnaryMethod<MemberPromoteRequest, MemberPromoteResponse> MemberPromote =
        new("Cluster/MemberPromote", CallKind.Write, MemberPromoteResponse.Parser);

    public static readonly UnaryMethod<StatusRequest, StatusResponse> Status =
        new("Maintenance/Status", CallKind.Read, StatusResponse.Parser);

    public static readonly UnaryMethod<AlarmRequest, AlarmResponse> Alarm =
        new("Maintenance/Alarm", CallKind.RepeatableWrite, AlarmResponse.Parser);

    public static readonly UnaryMethod<HashRequest, HashResponse> Hash =
        new("Maintenance/Hash", CallKind.Read, HashResponse.Parser);

    public static readonly UnaryMethod<HashKVRequest, HashKVResponse> HashKV =
        new("Maintenance/HashKV", CallKind.Read, HashKVResponse.Parser);

    /// <summary>Not retried, because a retry would also defragment another server.</summary>
    public static readonly UnaryMethod<DefragmentRequest, DefragmentResponse> Defragment =
        new("Maintenance/Defragment", CallKind.Write, DefragmentResponse.Parser);

    public static readonly UnaryMethod<MoveLeaderRequest, MoveLeaderResponse> MoveLeader =
        new("Maintenance/MoveLeader", CallKind.Write, MoveLeaderResponse.Parser);

    public static readonly UnaryMethod<AuthenticateRequest, AuthenticateResponse> Authenticate =
        new("Auth/Authenticate", CallKind.Read, AuthenticateResponse.Parser);

    public static readonly UnaryMethod<AuthStatusRequest, AuthStatusResponse> AuthStatus =
        new("Auth/AuthStatus", CallKind.Read, AuthStatusResponse.Parser);

    public static readonly UnaryMethod<AuthEnableRequest, AuthEnableResponse> AuthEnable =
        new("Auth/AuthEnable", CallKind.RepeatableWrite, AuthEnableResponse.Parser);

    public static readonly UnaryMethod<AuthDisableRequest, AuthDisableResponse> AuthDisable =
        new("Auth/AuthDisable", CallKind.Write, AuthDisableResponse.Parser);

    public static readonly UnaryMethod<AuthUserAddRequest, AuthUserAddResponse> UserAdd =
        new("Auth/UserAdd", CallKind.Write, AuthUserAddResponse.Parser);

    public static readonly UnaryMethod<AuthUserGetRequest, AuthUserGetResponse> UserGet =
        new("Auth/UserGet", CallKind.Read, AuthUserGetResponse.Parser);

    public static readonly UnaryMethod<AuthUserListRequest, AuthUserListResponse> UserList =
        new("Auth/UserList", CallKind.Read, AuthUserListResponse.Parser);

    public static readonly UnaryMethod<AuthUserDeleteRequest, AuthUserDeleteResponse> UserDelete =
        new("Auth/UserDelete", CallKind.Write, AuthUserDeleteResponse.Parser);

    public static readonly UnaryMethod<AuthUserChangePasswordRequest, AuthUserChangePasswordResponse> UserChangePassword =
        new("Auth/UserChangePassword", CallKind.Write, AuthUserChangePasswordResponse.Parser);

    public static readonly UnaryMethod<AuthUserGrantRoleRequest, AuthUserGrantRoleResponse> UserGrantRole =
        new("Auth/UserGrantRole", CallKind.Write, AuthUserGrantRoleResponse.Parser);

    public static readonly UnaryMethod<AuthUserRevokeRoleRequest, AuthUserRevokeRoleResponse> UserRevokeRole =
        new("Auth/UserRevokeRole", CallKind.Write, AuthUserRevokeRoleResponse.Parser);

    public static readonly UnaryMethod<AuthRoleAddRequest, AuthRoleAddResponse> RoleAdd =
        new("Auth/RoleAdd", CallKind.Write, AuthRoleAddResponse.Parser);

    public static readonly UnaryMethod<AuthRoleGetRequest, AuthRoleGetResponse> RoleGet =
        new("Auth/RoleGet", CallKind.Read, AuthRoleGetResponse.Parser);

    public static readonly UnaryMethod<AuthRoleListRequest, AuthRoleListResponse> RoleList =
        new("Auth/RoleList", CallKind.Read, AuthRoleListResponse.Parser);

    public static readonly UnaryMethod<AuthRoleDeleteRequest, AuthRoleDeleteResponse> RoleDelete =
        new("Auth/RoleDelete", CallKind.Write, AuthRoleDeleteResponse.Parser);

    public static readonly UnaryMethod<AuthRoleGrantPermissionRequest, AuthRoleGrantPermissionResponse> RoleGrantPermission =
        new("Auth/RoleGrantPermission", CallKind.Write, AuthRoleGrantPermissionResponse.Parser);

    public static readonly UnaryMethod<AuthRoleRevokePermissionRequest, AuthRoleRevokePermissionResponse> RoleRevokePermission =
        new("Auth/RoleRevokePermission", CallKind.Write, AuthRoleRevokePermissionResponse.Parser);
}
