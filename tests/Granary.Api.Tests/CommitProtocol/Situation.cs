namespace Granary.Api.Tests.CommitProtocol;

/// <summary>What a run of many histories must reach. Otherwise it would pass without testing the protocol.</summary>
internal enum Situation
{
    AcknowledgedWrite,
    RejectedWrite,
    RebuiltResponse,
    FencedWrite,

    /// <summary>A write was sent again in a later term.</summary>
    DroppedWrite,
    DroppedRecord,
    DuplicateRequest,
    Snapshot,
    UnknownAfterSnapshot,
    UnknownAfterCompaction,
    Timeout,
}
