using Google.Protobuf;
using Granary.Replication.Raft.Records;
using Granary.Storage.Stores;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Raft.Snapshots;

/// <summary>Flushes the replica as the log grows, and then discards the entries that neither this member nor a lagging one needs.</summary>
/// <remarks>
/// The entries are in memory, so those for a lagging member are kept only up to a limit. It is higher during a snapshot transfer, which would otherwise have
/// to be repeated, and on a witness, which has no snapshot to offer instead.
/// </remarks>
internal sealed partial class LogTrimmer(RaftMember member, ILogger logger)
{
    private const int ExtendedLimit = 4;

    // A follower accepts no entries beyond this multiple of the limit.
    private const int HardLimit = 2 * ExtendedLimit;

    private long _sizeAfterTrim;
    private volatile bool _isFlushRequested;
    private bool _hasWarned;

    /// <summary>Whether the replica lags so far that the log must stop growing.</summary>
    public bool IsOverfull => member.Log.SizeBytes > HardLimit * Math.Max(member.Options.LogBytes, RaftEngineOptions.DefaultLogBytes);

    private long Limit => member.Options.LogBytes * (member.Options.IsWitness || member.Sender.IsInUse ? ExtendedLimit : 1);

    public void RequestFlush() => _isFlushRequested = true;

    public async Task Run(CancellationToken stopping)
    {
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(100));
        while (await timer.WaitForNextTickAsync(stopping))
        {
            var size = member.Log.SizeBytes;
            _sizeAfterTrim = Math.Min(_sizeAfterTrim, size);
            if (_isFlushRequested || size - _sizeAfterTrim > member.Options.LogBytes / 2 || IsOverfull)
            {
                _isFlushRequested = false;
                await Task.Factory.StartNew(Flush, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
                await Trim().WaitAsync(stopping);
                _sizeAfterTrim = member.Log.SizeBytes;
            }
        }
    }

    [LoggerMessage(50, LogLevel.Warning, "A member lags by more than {Mebibytes} MiB of log, so this witness discards entries that it needs. It can catch up only from a member with a replica.")]
    private static partial void LogAbandoned(ILogger logger, long mebibytes);

    private void Flush()
    {
        try
        {
            member.Stored.Flush();
        }
        catch (StoreFullException)
        {
            // The log keeps the entries, and the replica reports the full disk.
        }
    }

    private Task Trim()
    {
        var (log, limit) = (member.Log, Limit);
        var (last, size) = (log.Base, log.SizeBytes);
        var (durable, replicated) = (member.Options.IsWitness ? long.MaxValue : member.Stored.Durable, member.News.Publication.ReplicatedIndex);
        var summary = EntryPayload.SummaryOf(last);
        var index = last.Index;
        foreach (var entry in log.Read(index + 1, log.CommitIndex, long.MaxValue).Entries)
        {
            var lastRecord = EntryPayload.GroupOf(entry)?.Last ?? summary.LastRecord;
            if (lastRecord > durable || (index >= replicated && size <= limit))
            {
                break;
            }

            (summary.LastRecord, summary.Cluster) = (lastRecord, EntryPayload.StateOf(entry) ?? summary.Cluster);
            (index, size) = (index + 1, size - entry.SizeBytes);
        }

        var isAbandoning = member.Options.IsWitness && index > replicated;
        if (isAbandoning && !_hasWarned)
        {
            LogAbandoned(logger, limit >> 20);
        }

        _hasWarned = isAbandoning;
        return log.Trim(index, summary.ToByteArray());
    }
}
