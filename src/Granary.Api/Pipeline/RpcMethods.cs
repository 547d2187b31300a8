using System.Collections.Frozen;
using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Api.Services;
using Granary.Protos;
using Granary.Protos.Admin;
using Granary.Protos.Concurrency;
using ServiceDescriptor = Google.Protobuf.Reflection.ServiceDescriptor;

namespace Granary.Api.Pipeline;

/// <summary>The table of the API's methods. Every adapter serves what is listed here, so a new method needs only a row.</summary>
internal sealed class RpcMethods
{
    private readonly FrozenDictionary<string, RpcMethod> _byPath;

    public RpcMethods(
        KvService kv,
        WatchService watch,
        LeaseService lease,
        LockService locks,
        ElectionService election,
        MaintenanceService maintenance,
        ClusterService cluster,
        AuthService auth,
        KeyspaceAdminService admin,
        BackupAdminService backup,
        StreamAdminService streams,
        StoreAdminService stores,
        IdentityService identity)
    {
        All =
        [
            Unary<RangeRequest, RangeResponse>(KV.Descriptor, "Range", kv.Range, MethodRules.SerializableOnLearner),
            ServerStream<RangeRequest, RangeStreamResponse>(KV.Descriptor, "RangeStream", kv.RangeStream, MethodRules.SerializableOnLearner),
            Unary<PutRequest, PutResponse>(KV.Descriptor, "Put", kv.Put),
            Unary<DeleteRangeRequest, DeleteRangeResponse>(KV.Descriptor, "DeleteRange", kv.DeleteRange),
            Unary<TxnRequest, TxnResponse>(KV.Descriptor, "Txn", kv.Txn),
            Unary<CompactionRequest, CompactionResponse>(KV.Descriptor, "Compact", kv.Compact),

            Duplex<WatchRequest, IMessage>(Watch.Descriptor, "Watch", watch.Watch, MethodRules.EndsWithToken | MethodRules.OnlyPaced),

            Unary<LeaseGrantRequest, LeaseGrantResponse>(Lease.Descriptor, "LeaseGrant", lease.LeaseGrant),
            Unary<LeaseRevokeRequest, LeaseRevokeResponse>(Lease.Descriptor, "LeaseRevoke", lease.LeaseRevoke),
            Duplex<LeaseKeepAliveRequest, LeaseKeepAliveResponse>(Lease.Descriptor, "LeaseKeepAlive", lease.LeaseKeepAlive, MethodRules.NotRateLimited),
            Unary<LeaseTimeToLiveRequest, LeaseTimeToLiveResponse>(Lease.Descriptor, "LeaseTimeToLive", lease.LeaseTimeToLive),
            Unary<LeaseLeasesRequest, LeaseLeasesResponse>(Lease.Descriptor, "LeaseLeases", lease.LeaseLeases),

            Unary<LockRequest, LockResponse>(
                Protos.Concurrency.Lock.Descriptor, "Lock", locks.Lock, MethodRules.HidesStatusCode | MethodRules.Unlimited),
            Unary<UnlockRequest, UnlockResponse>(Protos.Concurrency.Lock.Descriptor, "Unlock", locks.Unlock, MethodRules.HidesStatusCode),

            Unary<CampaignRequest, CampaignResponse>(
                Election.Descriptor, "Campaign", election.Campaign, MethodRules.HidesStatusCode | MethodRules.Unlimited),
            Unary<ProclaimRequest, ProclaimResponse>(Election.Descriptor, "Proclaim", election.Proclaim, MethodRules.HidesStatusCode),
            Unary<LeaderRequest, LeaderResponse>(Election.Descriptor, "Leader", election.Leader, MethodRules.HidesStatusCode),
            ServerStream<LeaderRequest, LeaderResponse>(
                Election.Descriptor, "Observe", election.Observe, MethodRules.HidesStatusCode | MethodRules.EndsWithToken),
            Unary<ResignRequest, ResignResponse>(Election.Descriptor, "Resign", election.Resign, MethodRules.HidesStatusCode),

            Unary<StatusRequest, StatusResponse>(Maintenance.Descriptor, "Status", maintenance.Status, MethodRules.OnLearner),
            ServerStream<SnapshotRequest, SnapshotResponse>(Maintenance.Descriptor, "Snapshot", maintenance.Snapshot, MethodRules.OnLearner),
            Unary<AlarmRequest, AlarmResponse>(Maintenance.Descriptor, "Alarm", maintenance.Alarm),
            Unary<DefragmentRequest, DefragmentResponse>(
                Maintenance.Descriptor, "Defragment", maintenance.Defragment, MethodRules.Unlimited),
            Unary<HashRequest, HashResponse>(Maintenance.Descriptor, "Hash", maintenance.Hash, MethodRules.Unlimited),
            Unary<HashKVRequest, HashKVResponse>(Maintenance.Descriptor, "HashKV", maintenance.HashKV, MethodRules.Unlimited),
            Unary<MoveLeaderRequest, MoveLeaderResponse>(
                Maintenance.Descriptor, "MoveLeader", maintenance.MoveLeader, MethodRules.Unlimited),
            Unary<DowngradeRequest, DowngradeResponse>(Maintenance.Descriptor, "Downgrade", maintenance.Downgrade),

            Unary<MemberAddRequest, MemberAddResponse>(Cluster.Descriptor, "MemberAdd", cluster.MemberAdd, MethodRules.Unlimited),
            Unary<MemberRemoveRequest, MemberRemoveResponse>(
                Cluster.Descriptor, "MemberRemove", cluster.MemberRemove, MethodRules.Unlimited),
            Unary<MemberUpdateRequest, MemberUpdateResponse>(
                Cluster.Descriptor, "MemberUpdate", cluster.MemberUpdate, MethodRules.Unlimited),
            Unary<MemberListRequest, MemberListResponse>(Cluster.Descriptor, "MemberList", cluster.MemberList),
            Unary<MemberPromoteRequest, MemberPromoteResponse>(
                Cluster.Descriptor, "MemberPromote", cluster.MemberPromote, MethodRules.Unlimited),

            Unary<AuthEnableRequest, AuthEnableResponse>(Auth.Descriptor, "AuthEnable", auth.AuthEnable),
            Unary<AuthDisableRequest, AuthDisableResponse>(Auth.Descriptor, "AuthDisable", auth.AuthDisable),
            Unary<AuthStatusRequest, AuthStatusResponse>(Auth.Descriptor, "AuthStatus", auth.AuthStatus),
            Unary<AuthenticateRequest, AuthenticateResponse>(Auth.Descriptor, "Authenticate", auth.Authenticate),
            Unary<AuthUserAddRequest, AuthUserAddResponse>(Auth.Descriptor, "UserAdd", auth.UserAdd),
            Unary<AuthUserGetRequest, AuthUserGetResponse>(Auth.Descriptor, "UserGet", auth.UserGet),
            Unary<AuthUserListRequest, AuthUserListResponse>(Auth.Descriptor, "UserList", auth.UserList),
            Unary<AuthUserDeleteRequest, AuthUserDeleteResponse>(Auth.Descriptor, "UserDelete", auth.UserDelete),
            Unary<AuthUserChangePasswordRequest, AuthUserChangePasswordResponse>(Auth.Descriptor, "UserChangePassword", auth.UserChangePassword),
            Unary<AuthUserGrantRoleRequest, AuthUserGrantRoleResponse>(Auth.Descriptor, "UserGrantRole", auth.UserGrantRole),
            Unary<AuthUserRevokeRoleRequest, AuthUserRevokeRoleResponse>(Auth.Descriptor, "UserRevokeRole", auth.UserRevokeRole),
            Unary<AuthRoleAddRequest, AuthRoleAddResponse>(Auth.Descriptor, "RoleAdd", auth.RoleAdd),
            Unary<AuthRoleGetRequest, AuthRoleGetResponse>(Auth.Descriptor, "RoleGet", auth.RoleGet),
            Unary<AuthRoleListRequest, AuthRoleListResponse>(Auth.Descriptor, "RoleList", auth.RoleList),
            Unary<AuthRoleDeleteRequest, AuthRoleDeleteResponse>(Auth.Descriptor, "RoleDelete", auth.RoleDelete),
            Unary<AuthRoleGrantPermissionRequest, AuthRoleGrantPermissionResponse>(Auth.Descriptor, "RoleGrantPermission", auth.RoleGrantPermission),
            Unary<AuthRoleRevokePermissionRequest, AuthRoleRevokePermissionResponse>(Auth.Descriptor, "RoleRevokePermission", auth.RoleRevokePermission),

            Unary<RangeListRequest, RangeListResponse>(KeyspaceAdmin.Descriptor, "RangeList", admin.RangeList),
            Unary<RangeSplitRequest, RangeSplitResponse>(KeyspaceAdmin.Descriptor, "RangeSplit", admin.RangeSplit),
            Unary<RangeMergeRequest, RangeMergeResponse>(KeyspaceAdmin.Descriptor, "RangeMerge", admin.RangeMerge),
            Unary<UsageRequest, UsageResponse>(KeyspaceAdmin.Descriptor, "Usage", admin.Usage, MethodRules.Unlimited),
            Unary<LimitSetRequest, LimitSetResponse>(KeyspaceAdmin.Descriptor, "LimitSet", admin.LimitSet, MethodRules.NotRateLimited),
            Unary<LimitListRequest, LimitListResponse>(KeyspaceAdmin.Descriptor, "LimitList", admin.LimitList),
            Unary<LimitRemoveRequest, LimitRemoveResponse>(KeyspaceAdmin.Descriptor, "LimitRemove", admin.LimitRemove, MethodRules.NotRateLimited),
            Unary<RevisionBumpRequest, RevisionBumpResponse>(KeyspaceAdmin.Descriptor, "RevisionBump", admin.RevisionBump),

            Unary<BackupStatusRequest, BackupStatusResponse>(BackupAdmin.Descriptor, "BackupStatus", backup.BackupStatus, MethodRules.OnLearner),

            Unary<SubscriptionListRequest, SubscriptionListResponse>(
                StreamAdmin.Descriptor, "SubscriptionList", streams.SubscriptionList, MethodRules.OnLearner),
            Unary<SubscriptionSkipRequest, SubscriptionSkipResponse>(StreamAdmin.Descriptor, "SubscriptionSkip", streams.SubscriptionSkip),

            Unary<StoreCreateRequest, StoreCreateResponse>(StoreAdmin.Descriptor, "StoreCreate", stores.StoreCreate, MethodRules.Unlimited),
            Unary<StoreUploadRequest, StoreUploadResponse>(StoreAdmin.Descriptor, "StoreUpload", stores.StoreUpload, MethodRules.Unlimited),
            Unary<StoreListRequest, StoreListResponse>(StoreAdmin.Descriptor, "StoreList", stores.StoreList, MethodRules.Unlimited),
            Unary<StoreSetRequest, StoreSetResponse>(StoreAdmin.Descriptor, "StoreSet", stores.StoreSet, MethodRules.Unlimited),
            Unary<StoreDeleteRequest, StoreDeleteResponse>(StoreAdmin.Descriptor, "StoreDelete", stores.StoreDelete, MethodRules.Unlimited),
            Unary<StoreUndeleteRequest, StoreUndeleteResponse>(
                StoreAdmin.Descriptor, "StoreUndelete", stores.StoreUndelete, MethodRules.Unlimited),
            Unary<StoreMoveRequest, StoreMoveResponse>(StoreAdmin.Descriptor, "StoreMove", stores.StoreMove, MethodRules.Unlimited),
            Unary<StoreDrainRequest, StoreMoveResponse>(StoreAdmin.Descriptor, "StoreDrain", stores.StoreDrain, MethodRules.Unlimited),
            Unary<StoreRebalanceRequest, StoreMoveResponse>(
                StoreAdmin.Descriptor, "StoreRebalance", stores.StoreRebalance, MethodRules.Unlimited),
            Unary<StoreRecoverRequest, StoreRecoverResponse>(
                StoreAdmin.Descriptor, "StoreRecover", stores.StoreRecover, MethodRules.Unlimited),

            Unary<WhoAmIRequest, WhoAmIResponse>(Identities.Descriptor, "WhoAmI", identity.WhoAmI, MethodRules.OnLearner),
        ];
        _byPath = All.ToFrozenDictionary(static method => method.Path);
    }

    public IReadOnlyList<RpcMethod> All { get; }

    /// <summary>Returns the method with a gRPC path.</summary>
    public RpcMethod this[string path] => _byPath[path];

    private static RpcMethod Unary<TRequest, TResponse>(
        ServiceDescriptor service, string name, Func<TRequest, CallContext, Task<TResponse>> serve, MethodRules rules = MethodRules.None)
        where TResponse : class, IMessage =>
        new(service.FindMethodByName(name), rules) { Unary = async (request, call) => await serve((TRequest)request, call) };

    private static RpcMethod ServerStream<TRequest, TResponse>(
        ServiceDescriptor service, string name, Func<TRequest, IResponseStream<TResponse>, CallContext, Task> serve, MethodRules rules)
        where TResponse : class, IMessage =>
        new(service.FindMethodByName(name), rules) { ServerStream = (request, responses, call) => serve((TRequest)request, responses, call) };

    private static RpcMethod Duplex<TRequest, TResponse>(
        ServiceDescriptor service, string name, Func<IRequestStream<TRequest>, IResponseStream<TResponse>, CallContext, Task> serve, MethodRules rules = MethodRules.None)
        where TResponse : class, IMessage =>
        new(service.FindMethodByName(name), rules) { Duplex = (requests, responses, call) => serve(new Typed<TRequest>(requests), responses, call) };

    private sealed class Typed<T>(IRequestStream<IMessage> requests) : IRequestStream<T>
    {
        public T Current => (T)requests.Current;

        public Task<bool> MoveNext(CancellationToken cancellationToken) => requests.MoveNext(cancellationToken);
    }
}
