using System.Text;
using Granary.Api.Membership;
using Granary.Files;
using Granary.Grains.Maintenance;
using Granary.Hosting.Data;
using Granary.Replication;
using Granary.Replication.Roles;
using Granary.Settings;
using Granary.Storage.Replicas;
using Granary.Storage.Stores.Rocks;

namespace Granary.Hosting.Erasure;

/// <summary>Defragments this member in each of its turns, if a compaction has removed a version since the last time.</summary>
internal sealed partial class AutoDefragmentation(
    ServerOptions options, DiskSpace disk, Replica replica, Defragmentation defragmentation, IMembers members, ILeadership leadership,
    ILogger<AutoDefragmentation> logger) : BackgroundService
{
    private static readonly TimeSpan LongestPause = TimeSpan.FromSeconds(10);

    private readonly string _file = DataDirectory.DefragmentationScheduleIn(options.EffectiveDataDirectory);
    private readonly TimeProvider _time = options.Time;

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        try
        {
            await Run(stoppingToken);
        }
        catch (Exception) when (stoppingToken.IsCancellationRequested)
        {
            // The server is stopping, and the next process retries.
        }
    }

    [LoggerMessage(1, LogLevel.Warning, "Deleted data is not erased yet: the disk needs {Bytes} free bytes beyond the log's reserve.")]
    private static partial void LogNoSpace(ILogger logger, long bytes);

    [LoggerMessage(2, LogLevel.Warning, "Cannot use {Path}, so a restart can repeat or delay a defragmentation: {Reason}")]
    private static partial void LogFileFailed(ILogger logger, string path, string reason);

    private async Task Run(CancellationToken stoppingToken)
    {
        var schedule = Load() ?? Save(new DefragmentationSchedule(ErasedRevision: -1, _time.GetUtcNow()));
        while (true)
        {
            var pause = CurrentTurns().Stagger / 2;
            await Task.Delay(pause < LongestPause ? pause : LongestPause, CoarseClock.For(_time), stoppingToken);
            var (next, isDue) = schedule.Check(_time.GetUtcNow(), CurrentTurns(), ReadRemovalRevision());
            schedule = next == schedule ? schedule : Save(next);
            if (isDue && await TryDefragment(stoppingToken) is { } erased)
            {
                schedule = Save(new DefragmentationSchedule(erased, _time.GetUtcNow()));
            }
        }
    }

    private DefragmentationTurns CurrentTurns()
    {
        var others = members.LastKnown.Select(static member => member.Id).Where(id => id != leadership.MemberId).ToList();
        var rank = others.Count(id => id < leadership.MemberId);
        return new DefragmentationTurns(options.AutoDefragInterval, replica.State.ClusterId, rank, others.Count + 1);
    }

    // A failure of this service would stop the server. If the store cannot be read, the defragmentation reports why.
    private long ReadRemovalRevision()
    {
        try
        {
            return CompactionProgress.Of(replica.Store).RemovalRevision;
        }
        catch (RocksException)
        {
            return long.MaxValue;
        }
    }

    private async Task<long?> TryDefragment(CancellationToken stoppingToken)
    {
        try
        {
            // A rewrite that fills the disk would stall the writes.
            var bytes = RocksStore.SpaceToRewrite(replica.Store.SizeBytes);
            if (disk.HasSpaceToRewrite(bytes))
            {
                return await defragmentation.Run(stoppingToken);
            }

            LogNoSpace(logger, bytes);
        }
        catch (IOException)
        {
            // It has logged the reason, and is retried.
        }

        return null;
    }

    // Returns null at the first start. With an unreadable file, the member takes its turn as missed.
    private DefragmentationSchedule? Load()
    {
        var missed = new DefragmentationSchedule(ErasedRevision: -1, DateTimeOffset.UnixEpoch);
        try
        {
            return File.Exists(_file) ? DefragmentationSchedule.Decode(File.ReadAllText(_file)) ?? missed : null;
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            LogFileFailed(logger, _file, exception.Message);
            return missed;
        }
    }

    private DefragmentationSchedule Save(DefragmentationSchedule schedule)
    {
        try
        {
            DurableFiles.Replace(_file, Encoding.ASCII.GetBytes(schedule.Encode()));
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            LogFileFailed(logger, _file, exception.Message);
        }

        return schedule;
    }
}
