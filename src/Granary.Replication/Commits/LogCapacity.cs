using Google.Protobuf;
using Granary.Log;
using Granary.Mvcc.Evaluation;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Commits;

/// <summary>
/// Tracks whether the log and the disk have space for writes, and the reason if not.
/// Only the log's thread records a shortage; any thread may ask.
/// </summary>
/// <param name="records">The log.</param>
/// <param name="replicaFlush">Flushes the replica, which lets the log release the records that it retains.</param>
/// <param name="disk">Returns which writes the disk has space for; null if there is no disk that can fill up.</param>
/// <param name="logger">Logs when disk space runs out.</param>
internal sealed partial class LogCapacity(IRecordLog records, ReplicaFlush replicaFlush, Func<DiskCapacity>? disk, ILogger logger)
{
    // The record size used to check whether a full log has space again while there are no writes.
    private const int TypicalRecordBytes = 4096;

    // A batch must leave this much of the reserve, or its flush could fail, after which the store accepts nothing. Deletions leave more
    // than the restart writes, so that an application can still start after them.
    private const long RestartMarginBytes = 1 << 20;
    private const long DeletionMarginBytes = 3 << 20;

    private volatile Exception? _noSpaceReason;

    // The size of the restart writes that were admitted during this shortage.
    private long _restartBytes;

    // What the batches in flight will take of the reserve. The disk shows that only when they have been applied.
    private long _unappliedBytes;

    /// <inheritdoc cref="CommitLogOptions.ReserveBytes"/>
    public Func<long>? FreeBytes { get; init; }

    /// <summary>The operations that the disk has space for.</summary>
    public DiskCapacity Disk => disk?.Invoke() ?? DiskCapacity.Writes;

    /// <summary>The reason why some writes are rejected, or null.</summary>
    public string? NoSpaceReason => _noSpaceReason?.Message ?? Disk.NoSpaceReason();

    /// <summary>Whether writes are rejected for a lack of space that another leader would not have.</summary>
    public bool IsOwnDiskFull => _noSpaceReason is not (null or LogFullException { IsOfOtherMember: true }) || Disk != DiskCapacity.Writes;

    /// <summary>Whether disk space must be polled.</summary>
    public bool NeedsPolling => _noSpaceReason is not null || replicaFlush.HasFailed || Disk != DiskCapacity.Writes;

    /// <inheritdoc cref="ICommitLog.MayUseReserve"/>
    public bool MayUseReserve(IMessage request)
    {
        var allowed = FreeBytes is null || _noSpaceReason is not null ? 0 : RestartWrites.ReserveFor(request);
        var bytes = request.CalculateSize();
        if (allowed == 0 || Interlocked.Read(ref _restartBytes) + bytes > allowed || FreeBytes!() < RestartMarginBytes + (2L * bytes))
        {
            return false;
        }

        Interlocked.Add(ref _restartBytes, bytes);
        return true;
    }

    /// <summary>The operations that the disk has space for, with the reserve if a record may use it and fits.</summary>
    public DiskCapacity CapacityFor(PendingRecord pending)
    {
        var capacity = Disk;
        if (capacity == DiskCapacity.Writes && _restartBytes != 0)
        {
            Interlocked.Exchange(ref _restartBytes, 0);
        }

        if (capacity != DiskCapacity.Compactions || FreeBytes is null || pending is not PendingBatch { Batch.Evaluation: var batch })
        {
            return capacity;
        }

        // A deleted value is written once more, into the history. A bulk deletion's size is not known here.
        var effects = batch.Commits.SelectMany(static commit => commit).ToList();
        var margin = effects.Exists(static effect => effect.IsDelete) ? DeletionMarginBytes : RestartMarginBytes;
        var bytes = 2 * (batch.SupersededBytes + effects.Sum(static effect => (long)effect.KeyValue.CalculateSize()));
        if (effects.Exists(static effect => effect.Bulk is not null) || FreeBytes() - _unappliedBytes < margin + bytes)
        {
            return capacity;
        }

        _unappliedBytes += bytes;
        return DiskCapacity.Deletions;
    }

    /// <summary>Records that no batch is in flight.</summary>
    public void OnIdle() => _unappliedBytes = 0;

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
