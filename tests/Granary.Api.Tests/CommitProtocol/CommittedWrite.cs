using Google.Protobuf;

namespace Granary.Api.Tests.CommitProtocol;

/// <summary>A write at its position in the log.</summary>
/// <param name="Revision">The model's revision after it.</param>
/// <param name="CompactedRevision">The compacted revision before it.</param>
/// <param name="Response">The model's response; null for a compaction or an alarm.</param>
internal sealed record CommittedWrite(long Index, long Revision, long CompactedRevision, IMessage? Response);
