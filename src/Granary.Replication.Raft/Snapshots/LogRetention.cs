using Granary.Log.Segments;
using Granary.Platform;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Log;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Raft.Snapshots;

/// <summary>Decides how many of the trimmed entries stay on disk for lagging members. One thread uses it at a time.</summary>
internal sealed partial class LogRetention(RaftEngineOptions options, StoredReplica stored, ILogger logger)
{
    // A member that can apply the writes also receives the store faster than they arrive, so they stay near its size.
    private const int HeldPerStoreByte = 4;

    private const long ReservedDiskBytes = 2 * SegmentLogOptions.ReservedDiskBytes;

    private readonly MessageThrottle _failures = new(options.Clock, TimeSpan.FromMinutes(1));
    private long _limitBytes;

    public RetainedEntries Entries { get; } =
        new(() => PrivateFiles.CreateTemporary(Path.Combine(options.Directory.Path, $"{Guid.NewGuid():N}.retained")));

    /// <summary>Returns the size limit of the retained entries.</summary>
    /// <param name="storeBytes">The size of the store. Applying half as much log takes about as long as loading a snapshot.</param>
    /// <param name="logBytes">What is kept in memory. If the store is not much larger, a snapshot costs little.</param>
    /// <param name="availableBytes">The free disk space, and the size of the retained entries.</param>
    /// <param name="isHeld">Whether a member is catching up, whose transfer would repeat without the entries.</param>
    public static long LimitOf(long storeBytes, long logBytes, long availableBytes, bool isHeld)
    {
        var least = Math.Max(logBytes, RaftEngineOptions.DefaultLogBytes);
        var usual = storeBytes / 2 > least ? storeBytes / 2 : 0;
        var wanted = isHeld ? HeldPerStoreByte * Math.Max(storeBytes, least) : usual;
        return Math.Clamp((availableBytes - ReservedDiskBytes) / 2, 0, wanted);
    }

    /// <summary>Computes the limit, and discards what exceeds it or is no longer needed.</summary>
    public void Review(RaftIndex replicated)
    {
        var storeBytes = stored.Replica is { } replica ? replica.SettledSizeBytes ?? (long)replica.Sizes.LiveBytes : 0;
        var availableBytes = DiskLogFiles.FreeBytes(options.Directory.Path) + Entries.SizeBytes;
        _limitBytes = LimitOf(storeBytes, options.LogBytes, availableBytes, Entries.IsHeld(replicated));
        Entries.Discard(replicated, _limitBytes);
    }

    public void Add(RaftIndex previousIndex, TermNumber previousTerm, RaftEntry entry)
    {
        try
        {
            if (_limitBytes > 0)
            {
                Entries.Add(previousIndex, previousTerm, entry);
            }
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            _limitBytes = 0;
            if (_failures.TryPass())
            {
                LogFailed(logger, options.Directory.Path, exception.Message);
            }
        }
    }

    [LoggerMessage(46, LogLevel.Warning, "Cannot keep the log for a lagging member in {Directory}, so it may need a snapshot: {Reason}")]
    private static partial void LogFailed(ILogger logger, string directory, string reason);
}
