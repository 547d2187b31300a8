using Granary.Platform;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Log;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Raft.Snapshots;

/// <summary>Decides how many of the trimmed entries stay on disk for lagging members, within the disk's budget.</summary>
internal sealed partial class LogRetention(RaftEngineOptions options, StoredReplica stored, ILogger logger) : IRetainedLog
{
    // A member that can apply the writes also receives the store faster than they arrive, so they stay near its size.
    private const int HeldPerStoreByte = 4;

    // A follower that is up lags by less than this, and should not need a snapshot even if the disk is nearly full.
    private const long MinJournalBytes = 8 << 20;

    // The journal takes space a segment at a time.
    private const long SegmentBytes = 64 << 20;

    // The trimmer adds and discards entries, while any thread that needs the space may release them.
    private readonly Lock _gate = new();
    private readonly MessageThrottle _failures = new(options.Clock, TimeSpan.FromMinutes(1));
    private long _limitBytes;

    public RetainedEntries Entries { get; } =
        new(() => PrivateFiles.CreateTemporary(Path.Combine(options.Directory.Path, $"{Guid.NewGuid():N}.retained")));

    public long SizeBytes => Entries.SizeBytes;

    /// <summary>Returns how many bytes of entries are worth keeping.</summary>
    /// <param name="storeBytes">The size of the store. Applying half as much log takes about as long as loading a snapshot.</param>
    /// <param name="logBytes">What is kept in memory. If the store is not much larger, a snapshot costs little.</param>
    /// <param name="isHeld">Whether a member is catching up, whose transfer would repeat without the entries.</param>
    public static long LimitOf(long storeBytes, long logBytes, bool isHeld)
    {
        var least = Math.Max(logBytes, RaftEngineOptions.DefaultLogBytes);
        var usual = storeBytes / 2 > least ? storeBytes / 2 : 0;
        return isHeld ? HeldPerStoreByte * Math.Max(storeBytes, least) : usual;
    }

    /// <summary>Returns how much of the log may stay in memory, and thus in the journal, for lagging members.</summary>
    /// <remarks>
    /// The journal releases space only after a flush, which is too late for a write that needs it. So on a disk with little space the
    /// entries pass to the retained files early.
    /// </remarks>
    /// <param name="logBytes">The limit on a disk with enough space.</param>
    /// <param name="allowanceBytes">The disk space that the log for lagging members may take.</param>
    public static long JournalLimitOf(long logBytes, long allowanceBytes) =>
        Math.Min(logBytes, Math.Max(MinJournalBytes, allowanceBytes - SegmentBytes));

    /// <summary>The same for this disk, which is measured only if the log's size makes that matter.</summary>
    public long JournalLimit(long logBytes, long sizeBytes) =>
        (sizeBytes > MinJournalBytes || !Entries.IsEmpty) && options is { IsWitness: false, Disk: { } disk }
            ? JournalLimitOf(logBytes, disk.AllowanceOf(this))
            : logBytes;

    /// <summary>Computes the limit, and discards what exceeds it or is no longer needed.</summary>
    /// <param name="replicated">The index up to which all members have the log.</param>
    /// <param name="displacedBytes">What the journal would keep with more disk space.</param>
    public void Review(RaftIndex replicated, long displacedBytes)
    {
        var storeBytes = stored.Replica is { } replica ? replica.SettledSizeBytes ?? (long)replica.Sizes.LiveBytes : 0;
        var wanted = LimitOf(storeBytes, options.LogBytes, Entries.IsHeld(replicated)) + displacedBytes;
        var limit = Math.Min(wanted, options.Disk?.AllowanceOf(this) ?? 0);
        lock (_gate)
        {
            _limitBytes = limit;
            Entries.Discard(replicated, limit);
        }
    }

    public void Release()
    {
        lock (_gate)
        {
            _limitBytes = 0;
            Entries.Discard(replicated: default, maxBytes: 0);
        }
    }

    public void Add(RaftIndex previousIndex, TermNumber previousTerm, RaftEntry entry)
    {
        try
        {
            lock (_gate)
            {
                if (_limitBytes > 0)
                {
                    Entries.Add(previousIndex, previousTerm, entry);
                }
            }
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            Release();
            if (_failures.TryPass())
            {
                LogFailed(logger, options.Directory.Path, exception.Message);
            }
        }
    }

    [LoggerMessage(46, LogLevel.Warning, "Cannot keep the log for a lagging member in {Directory}, so it may need a snapshot: {Reason}")]
    private static partial void LogFailed(ILogger logger, string directory, string reason);
}
