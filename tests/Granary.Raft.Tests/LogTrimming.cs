using Granary.Replication.Raft.Log;

namespace Granary.Raft.Tests;

internal static class LogTrimming
{
    /// <summary>Discards entries from memory and from the journal.</summary>
    public static Task TrimDurably(this RaftLog log, RaftIndex index)
    {
        log.Trim(index);
        return log.Checkpoint(log.Base);
    }
}
