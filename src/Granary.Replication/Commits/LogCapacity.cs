using Granary.Log;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Commits;

/// <summary>
/// Tracks whether the log and the disk have space for writes, and the reason if not. Only the log's thread updates it; any thread may read it.
/// </summary>
/// <param name="records">The log.</param>
/// <param name="replicaFlush">Flushes the replica, which lets the log release the records that it retains.</param>
/// <param name="disk">Returns which writes the disk has space for; null if there is no disk that can fill up.</param>
/// <param name="logger">Logs when disk space runs out.</param>
internal sealed partial class LogCapacity(IRecordLog records, ReplicaFlush replicaFlush, Func<DiskCapacity>? disk, ILogger logger)
{
    // The record size used to check whether a full log has space again while there are no writes.
    private const int TypicalRecordBytes = 4096;

    private volatile Exception? _noSpaceReason;

    /// <summary>The operations that the disk has space for.</summary>
    public DiskCapacity Disk => disk?.Invoke() ?? DiskCapacity.Writes;

    /// <summary>The reason why some writes are rejected, or null.</summary>
    public string? NoSpaceReason => _noSpaceReason?.Message ?? Disk.NoSpaceReason();

    /// <summary>Whether writes are rejected for a lack of space that another leader would not have.</summary>
    public bool IsOwnDiskFull => _noSpaceReason is not (null or LogFullException { IsOfOtherMember: true }) || Disk != DiskCapacity.Writes;

    /// <summary>Whether disk space must be polled.</summary>
    public bool NeedsPolling => _noSpaceReason is not null || replicaFlush.HasFailed || Disk != DiskCapacity.Writes;

    /// <summary>Records that a write failed for lack of space.</summary>
    public void RecordNoSpace(Exception exception)
    {
        if (_noSpaceReason is null)
        {
            Log.Full(logger, exception.Message);
        }

        _noSpaceReason = exception;
    }

    /// <summary>Clears the shortage, as after a successful write.</summary>
    public void ClearNoSpace() => _noSpaceReason = null;

    /// <summary>Checks whether space has become available.</summary>
    public void Poll()
    {
        // Flushed data needs no reserved space, and the flush releases log segments.
        replicaFlush.Begin();
        if (records.HasSpaceFor(TypicalRecordBytes))
        {
            ClearNoSpace();
        }
    }

    private static partial class Log
    {
        [LoggerMessage(2, LogLevel.Error, "Rejecting writes until disk space is freed: {Reason}")]
        public static partial void Full(ILogger logger, string reason);
    }
}
