using Granary.Platform;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Cluster;
using Granary.Storage.Replicas;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Raft.Snapshots;

/// <summary>Decides what a member does when a snapshot meets a full disk.</summary>
/// <remarks>
/// An established member waits, and continues when space is freed. A new replica of a named store fails, so that it is placed elsewhere.
/// </remarks>
internal sealed partial class SnapshotSpace(RaftEngineOptions options, ILogger logger)
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(100);

    private readonly MessageThrottle _reports = new(options.Clock, TimeSpan.FromMinutes(1));

    // The size at which the last transfer ran out of space; 0 if it did not.
    private long _neededBytes;

    private bool IsNewReplica => options.Host is { IsEstablished: false };

    /// <summary>Whether a transfer can get further than the last one. Repeating it earlier would only load the other members.</summary>
    public bool MayStartTransfer()
    {
        if (_neededBytes > 0 && ShortfallFor(_neededBytes) is > 0 and var shortfall)
        {
            Report($"it needs at least {(shortfall + (1 << 20)) >> 20} MiB more");
            return false;
        }

        _neededBytes = 0;
        return true;
    }

    /// <summary>Keeps a transfer from using the space that the store needs to recover from a full disk.</summary>
    /// <exception cref="IOException">The chunk does not fit.</exception>
    public void RequireForChunk(int chunkBytes, long receivedBytes)
    {
        RequireForNewReplica(receivedBytes);
        if (ShortfallFor(chunkBytes) > 0)
        {
            _neededBytes = receivedBytes;
            throw new IOException("the disk is full");
        }
    }

    /// <summary>The placement has checked the space, but the store or its neighbors may have grown since.</summary>
    /// <exception cref="EngineFailedException">This is a new replica, and so many bytes do not fit.</exception>
    public void RequireForNewReplica(long bytes)
    {
        if (IsNewReplica && !options.Host!.HasSpaceToLoad(bytes))
        {
            throw new EngineFailedException("this member has too little disk space for the store: free some, or move the replica");
        }
    }

    /// <summary>Returns the retry for the writes that load a snapshot.</summary>
    public FullStoreRetry Retry(CancellationToken cancellationToken) => full =>
    {
        if (IsNewReplica)
        {
            return false;
        }

        Report(full.Message);
        cancellationToken.WaitHandle.WaitOne(RetryInterval);
        cancellationToken.ThrowIfCancellationRequested();
        return true;
    };

    [LoggerMessage(45, LogLevel.Error, "This member needs a snapshot, and will lag until disk space is freed in {Directory}: {Reason}")]
    private static partial void LogFull(ILogger logger, string directory, string reason);

    private long ShortfallFor(long bytes) => options.Disk?.ShortfallForSnapshot(bytes) ?? 0;

    private void Report(string reason)
    {
        if (_reports.TryPass())
        {
            LogFull(logger, options.Directory.Path, reason);
        }
    }
}
