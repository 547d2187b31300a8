using Granary.Protos.Admin;

namespace Granary.Client.Connections;

/// <summary>The methods of Granary's service for named stores.</summary>
internal static class StoreMethods
{
    private const string Package = "granarypb";

    public static readonly UnaryMethod<StoreCreateRequest, StoreCreateResponse> Create =
        new("StoreAdmin/StoreCreate", CallKind.Write, StoreCreateResponse.Parser, Package);

    public static readonly UnaryMethod<StoreUploadRequest, StoreUploadResponse> Upload =
        new("StoreAdmin/StoreUpload", CallKind.RepeatableWrite, StoreUploadResponse.Parser, Package);

    public static readonly UnaryMethod<StoreListRequest, StoreListResponse> List =
        new("StoreAdmin/StoreList", CallKind.Read, StoreListResponse.Parser, Package);

    public static readonly UnaryMethod<StoreSetRequest, StoreSetResponse> Set =
        new("StoreAdmin/StoreSet", CallKind.RepeatableWrite, StoreSetResponse.Parser, Package);

    public static readonly UnaryMethod<StoreDeleteRequest, StoreDeleteResponse> Delete =
        new("StoreAdmin/StoreDelete", CallKind.Write, StoreDeleteResponse.Parser, Package);

    public static readonly UnaryMethod<StoreUndeleteRequest, StoreUndeleteResponse> Undelete =
        new("StoreAdmin/StoreUndelete", CallKind.Write, StoreUndeleteResponse.Parser, Package);

    public static readonly UnaryMethod<StoreMoveRequest, StoreMoveResponse> Move =
        new("StoreAdmin/StoreMove", CallKind.RepeatableWrite, StoreMoveResponse.Parser, Package);

    public static readonly UnaryMethod<StoreDrainRequest, StoreMoveResponse> Drain =
        new("StoreAdmin/StoreDrain", CallKind.RepeatableWrite, StoreMoveResponse.Parser, Package);

    public static readonly UnaryMethod<StoreRebalanceRequest, StoreMoveResponse> Rebalance =
        new("StoreAdmin/StoreRebalance", CallKind.RepeatableWrite, StoreMoveResponse.Parser, Package);

    public static readonly UnaryMethod<StoreRecoverRequest, StoreRecoverResponse> Recover =
        new("StoreAdmin/StoreRecover", CallKind.Write, StoreRecoverResponse.Parser, Package);

    /// <summary>A dry run of <see cref="Create"/>.</summary>
    public static readonly UnaryMethod<StoreCreateRequest, StoreCreateResponse> Check = Create with { Kind = CallKind.Read };
}
