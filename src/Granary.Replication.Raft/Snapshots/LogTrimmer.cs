using Google.Protobuf;
using Granary.Replication.Raft.Records;
using Granary.Storage.Stores;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Raft.Snapshots;

/// <summary>Discards from memory the entries that neither this member nor a lagging one needs, and from the journal those that the replica has flushed.</summary>
/// <remarks>
/// Entries for a lagging member are kept only up to a limit. It is higher during a snapshot transfer, which would otherwise have to be repeated, and on a
/// witness, which has no snapshot to offer instead.
/// </remarks>
internal sealed partial class LogTrimmer(RaftMember member, ILogger logger)
{
    private const int ExtendedLimit = 4;

    // A follower accepts no entries beyond this multiple of the limit.
    private const int HardLimit = 2 * ExtendedLimit;

    // Short, so that most entries are garbage before they reach the oldest generation.
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(100);

    private long _bytesSinceCheckpoint;
    private bool _isFlushRequested;
    private bool _hasWarned;

    /// <summary>Whether the replica lags so far that the log must stop growing.</summary>
    public bool IsOverfull => member.Log.SizeBytes > HardLimit * Math.Max(member.Options.LogBytes, RaftEngineOptions.DefaultLogBytes);

    private long Limit => member.Options.LogBytes * (member.Options.IsWitness || member.Sender.IsInUse ? ExtendedLimit : 1);

    public void RequestFlush() => Volatile.Write(ref _isFlushRequested, true);

    public async Task Run(CancellationToken stopping)
    {
        using var timer = new PeriodicTimer(Interval);
        while (await timer.WaitForNextTickAsync(stopping))
        {
            Trim();
            if (Interlocked.Exchange(ref _isFlushRequested, false) || _bytesSinceCheckpoint > member.Options.LogBytes / 2)
            {
                // The replica has applied everything up to this base, so the flush covers it.
                var trimmed = member.Log.Base;
                if (await Task.Factory.StartNew(TryFlush, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default))
                {
                    _bytesSinceCheckpoint = 0;
                    await member.Log.Checkpoint(trimmed).WaitAsync(stopping);
                }
            }
        }
    }

    [LoggerMessage(50, LogLevel.Warning, "A member lags by more than {Mebibytes} MiB of log, so this witness discards entries that it needs. It can catch up only from a member with a replica.")]
    private static partial void LogAbandoned(ILogger logger, long mebibytes);

    private bool TryFlush()
    {
        try
        {
            member.Stored.Flush();
            return true;
        }
        catch (StoreFullException)
        {
            // The journal keeps the entries, and the replica reports the full disk.
            return false;
        }
    }

    private void Trim()
    {
        var (log, limit, replicated) = (member.Log, Limit, member.News.Publication.ReplicatedIndex);
        var (last, size) = (log.Base, log.SizeBytes);
        var applied = member.Options.IsWitness ? long.MaxValue : member.Stored.Replica?.State.AppliedIndex ?? StoredReplica.Nothing;
        var through = size > limit ? log.CommitIndex : Math.Min(replicated, log.CommitIndex);
        if (through <= last.Index)
        {
            return;
        }

        var (summary, index) = (EntryPayload.SummaryOf(last), last.Index);
        for (; index < through && (index < replicated || size > limit) && log.Read(index + 1, index + 1, 0).Entries is [var entry]; index++)
        {
            var lastRecord = EntryPayload.GroupOf(entry)?.Last ?? summary.LastRecord;
            if (lastRecord > applied)
            {
                break;
            }

            (summary.LastRecord, summary.Cluster) = (lastRecord, EntryPayload.StateOf(entry) ?? summary.Cluster);
            (size, _bytesSinceCheckpoint) = (size - entry.SizeBytes, _bytesSinceCheckpoint + entry.SizeBytes);
        }

        var isAbandoning = member.Options.IsWitness && index > replicated;
        if (isAbandoning && !_hasWarned)
        {
            LogAbandoned(logger, limit >> 20);
        }

        _hasWarned = isAbandoning;
        log.Trim(index, summary.ToByteArray());
    }
}
