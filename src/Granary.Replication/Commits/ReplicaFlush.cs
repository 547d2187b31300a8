using Granary.Log;
using Granary.Storage.Replicas;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Commits;

/// <summary>
/// Flushes the replica to stable storage, concurrently with the log's thread, and then lets the log release the records that the flush covers.
/// Called by that thread, and by the thread that closes the log after it has exited.
/// </summary>
/// <param name="records">The log, which retains the records to replay after a crash.</param>
/// <param name="replica">The replica to flush.</param>
/// <param name="maxReplayBytes">The number of record bytes after which a flush is due.</param>
/// <param name="logger">Logs the first of consecutive failures.</param>
internal sealed partial class ReplicaFlush(IRecordLog records, Replica replica, long maxReplayBytes, ILogger logger)
{
    // Bytes appended since the last flush started.
    private long _bytesToReplay;
    private Task _running = Task.CompletedTask;
    private volatile bool _hasFailed;

    /// <summary>Whether the last flush failed.</summary>
    public bool HasFailed => _hasFailed;

    /// <summary>Whether the bytes to replay after a crash have reached the limit.</summary>
    public bool IsDue => _bytesToReplay >= maxReplayBytes;

    /// <summary>Accounts for an appended record of the given size.</summary>
    public void AddBytes(int bytes) => _bytesToReplay += bytes;

    /// <summary>Starts a flush, unless one is running or there is nothing to flush.</summary>
    public void Begin()
    {
        if (_running.IsCompleted && (_bytesToReplay > 0 || _hasFailed))
        {
            _bytesToReplay = 0;
            _running = Task.Factory.StartNew(Run, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        }
    }

    /// <summary>Waits for a flush that is running.</summary>
    public void Wait() => ((IAsyncResult)_running).AsyncWaitHandle.WaitOne();

    /// <summary>Flushes synchronously on the calling thread.</summary>
    public void Run()
    {
        try
        {
            var index = replica.Flush();
            _hasFailed = false;
            records.Recycle(index);
        }
        catch (Exception exception)
        {
            // The log retains the unflushed records. Writes are rejected only once it is full.
            if (!_hasFailed)
            {
                _hasFailed = true;
                Log.Failed(logger, exception);
            }
        }
    }

    private static partial class Log
    {
        [LoggerMessage(3, LogLevel.Error, "The replica could not be flushed; the log keeps its records.")]
        public static partial void Failed(ILogger logger, Exception exception);
    }
}
