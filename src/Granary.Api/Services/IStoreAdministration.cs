using Google.Protobuf;
using Granary.Protos.Admin;

namespace Granary.Api.Services;

/// <summary>Carries out the authorized requests of <see cref="StoreAdminService"/>. Its responses have no header.</summary>
internal interface IStoreAdministration
{
    /// <param name="request">The request.</param>
    /// <param name="rootHash">The hash of its root password; null if it has none.</param>
    /// <param name="cancellationToken">A token that cancels the request.</param>
    Task<StoreCreateResponse> Create(
        StoreCreateRequest request, ByteString? rootHash, CancellationToken cancellationToken);

    Task<StoreUploadResponse> Upload(StoreUploadRequest request, CancellationToken cancellationToken);

    Task<StoreListResponse> List(StoreListRequest request, CancellationToken cancellationToken);

    Task<StoreSetResponse> Set(StoreSetRequest request, CancellationToken cancellationToken);

    Task<StoreDeleteResponse> Delete(StoreDeleteRequest request, CancellationToken cancellationToken);

    Task<StoreUndeleteResponse> Undelete(StoreUndeleteRequest request, CancellationToken cancellationToken);

    Task<StoreMoveResponse> Move(StoreMoveRequest request, CancellationToken cancellationToken);

    Task<StoreMoveResponse> Drain(StoreDrainRequest request, CancellationToken cancellationToken);

    Task<StoreMoveResponse> Rebalance(StoreRebalanceRequest request, CancellationToken cancellationToken);

    Task<StoreRecoverResponse> Recover(StoreRecoverRequest request, CancellationToken cancellationToken);
}
