using Granary.Protos.Admin;

namespace Granary.Client.Connections;

/// <summary>The methods of Granary's own service.</summary>
internal static class KeyspaceMethods
{
    private const string Package = "granarypb";

    public static readonly UnaryMethod<RangeListRequest, RangeListResponse> RangeList =
        new("KeyspaceAdmin/RangeList", CallKind.Read, RangeListResponse.Parser, Package);

    public static readonly UnaryMethod<RangeSplitRequest, RangeSplitResponse> RangeSplit =
        new("KeyspaceAdmin/RangeSplit", CallKind.RepeatableWrite, RangeSplitResponse.Parser, Package);

    public static readonly UnaryMethod<RangeMergeRequest, RangeMergeResponse> RangeMerge =
        new("KeyspaceAdmin/RangeMerge", CallKind.Write, RangeMergeResponse.Parser, Package);

    public static readonly UnaryMethod<BackupStatusRequest, BackupStatusResponse> BackupStatus =
        new("BackupAdmin/BackupStatus", CallKind.Read, BackupStatusResponse.Parser, Package);

    public static readonly UnaryMethod<UsageRequest, UsageResponse> Usage =
        new("KeyspaceAdmin/Usage", CallKind.Read, UsageResponse.Parser, Package);

    public static readonly UnaryMethod<LimitSetRequest, LimitSetResponse> LimitSet =
        new("KeyspaceAdmin/LimitSet", CallKind.RepeatableWrite, LimitSetResponse.Parser, Package);

    public static readonly UnaryMethod<LimitListRequest, LimitListResponse> LimitList =
        new("KeyspaceAdmin/LimitList", CallKind.Read, LimitListResponse.Parser, Package);

    public static readonly UnaryMethod<LimitRemoveRequest, LimitRemoveResponse> LimitRemove =
        new("KeyspaceAdmin/LimitRemove", CallKind.Write, LimitRemoveResponse.Parser, Package);

    public static readonly UnaryMethod<RevisionBumpRequest, RevisionBumpResponse> RevisionBump =
        new("KeyspaceAdmin/RevisionBump", CallKind.RepeatableWrite, RevisionBumpResponse.Parser, Package);
}
