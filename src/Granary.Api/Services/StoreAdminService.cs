using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Api.Identity;
using Granary.Api.Membership;
using Granary.Api.Routing;
using Granary.Mvcc.Errors;
using Granary.Protos.Admin;
using Grpc.Core;

namespace Granary.Api.Services;

/// <summary>Granary's own service for named stores. It authorizes the requests, and the host carries them out.</summary>
internal sealed class StoreAdminService(
    Callers callers, Passwords passwords, LocalMember member, ApiOptions options, IStoreAdministration? stores = null)
{
    private const int HeaderField = 1;

    public Task<StoreCreateResponse> StoreCreate(StoreCreateRequest request, CallContext call) => Serve(call, async admin =>
    {
        EtcdException.ThrowIf(Passwords.Check(request.RootPassword));
        var hash = request.RootPassword.Length == 0 ? null : await passwords.Hash(request.RootPassword, call.CancellationToken);
        return await admin.Create(request, hash, call.CancellationToken);
    });

    public Task<StoreUploadResponse> StoreUpload(StoreUploadRequest request, CallContext call) =>
        Serve(call, admin => admin.Upload(request, call.CancellationToken));

    public Task<StoreListResponse> StoreList(StoreListRequest request, CallContext call) =>
        Serve(call, admin => admin.List(request, call.CancellationToken));

    public Task<StoreSetResponse> StoreSet(StoreSetRequest request, CallContext call) =>
        Serve(call, admin => admin.Set(request, call.CancellationToken));

    public Task<StoreDeleteResponse> StoreDelete(StoreDeleteRequest request, CallContext call) =>
        Serve(call, admin => admin.Delete(request, call.CancellationToken));

    public Task<StoreUndeleteResponse> StoreUndelete(StoreUndeleteRequest request, CallContext call) =>
        Serve(call, admin => admin.Undelete(request, call.CancellationToken));

    public Task<StoreMoveResponse> StoreMove(StoreMoveRequest request, CallContext call) =>
        Serve(call, admin => admin.Move(request, call.CancellationToken));

    public Task<StoreMoveResponse> StoreDrain(StoreDrainRequest request, CallContext call) =>
        Serve(call, admin => admin.Drain(request, call.CancellationToken));

    public Task<StoreMoveResponse> StoreRebalance(StoreRebalanceRequest request, CallContext call) =>
        Serve(call, admin => admin.Rebalance(request, call.CancellationToken));

    public Task<StoreRecoverResponse> StoreRecover(StoreRecoverRequest request, CallContext call) =>
        Serve(call, admin => admin.Recover(request, call.CancellationToken));

    private async Task<T> Serve<T>(CallContext call, Func<IStoreAdministration, Task<T>> serve)
        where T : IMessage
    {
        callers.Admin(call);
        if (stores is null)
        {
            throw CallErrors.Of(
                StatusCode.FailedPrecondition,
                $"granary: this is the store {options.StoreName}, and only the default store manages stores: use one of its endpoints");
        }

        var response = await EngineErrors.Map(serve(stores));
        response.Descriptor.FindFieldByNumber(HeaderField).Accessor.SetValue(response, member.NewHeader());
        return response;
    }
}
