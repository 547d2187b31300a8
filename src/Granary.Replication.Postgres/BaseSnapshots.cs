using Granary.Protos;
using Granary.Replication.Roles;
using Granary.Storage.Copies;
using Granary.Storage.Replicas;
using Granary.Storage.Stores;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Postgres;

/// <summary>
/// Writes base snapshots of this process's replica in the background, so that the log in the database does not grow without bound. Only one
/// process writes a snapshot at a time. The leader does so only if it has no followers, or if they have left a due snapshot unwritten for too
/// long.
/// </summary>
internal sealed partial class BaseSnapshots : IDisposable
{
    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan BusyInterval = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan LeaderTimeout = TimeSpan.FromMinutes(2);

    private readonly PostgresDatabase _database;
    private readonly Replica _replica;
    private readonly ISnapshotTrigger _duty;
    private readonly PostgresOptions _options;
    private readonly ILogger _logger;
    private readonly CancellationTokenSource _stopping = new();
    private readonly Task _running;

    // As of the last query: the size of the records after the newest snapshot, and the log bytes that this process had seen.
    private (long Bytes, long Seen)? _behind;
    private long? _dueSince;
    private bool _hasObsoleteSegments;

    public BaseSnapshots(PostgresDatabase database, Replica replica, ISnapshotTrigger duty, PostgresOptions options, ILogger logger)
    {
        _database = database;
        _replica = replica;
        _duty = duty;
        _options = options;
        _logger = logger;
        _running = Task.Factory.StartNew(Run, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }

    public void Dispose()
    {
        _stopping.Cancel();
        _running.Wait();
        _stopping.Dispose();
    }

    /// <summary>Whether a member's replica is known to differ from the others, so that it must not become a base snapshot.</summary>
    public static bool IsCorrupt(Replica replica, ulong memberId) =>
        replica.State.Alarms.Any(alarm => alarm.Alarm == AlarmType.Corrupt && alarm.MemberID == memberId);

    /// <summary>Stores a state as the newest base snapshot.</summary>
    public static void Write(IStoreSnapshot snapshot, SnapshotWriter writer, ILogger logger)
    {
        var state = ReplicaCopy.StateOf(snapshot);
        long bytes = 0;
        writer.Store(
            state.AppliedIndex,
            state.LeaderId,
            ReplicaCopy.Chunks(snapshot).Select(chunk =>
            {
                bytes += chunk.Length;
                return chunk;
            }));
        Log.Made(logger, state.AppliedIndex, bytes);
    }

    private void Run()
    {
        var wait = CheckInterval;
        while (!_stopping.Token.WaitHandle.WaitOne(wait))
        {
            wait = CheckInterval;
            try
            {
                var writesSnapshot = IsDue() && !IsLeftToOthers();
                if ((writesSnapshot || _hasObsoleteSegments) && (!TryMaintain(writesSnapshot) || _hasObsoleteSegments))
                {
                    wait = BusyInterval;
                }
            }
            catch (Exception) when (_stopping.IsCancellationRequested)
            {
                // The process is stopping.
            }
            catch (Exception exception)
            {
                wait = RetryInterval;
                Log.Failed(_logger, PostgresErrors.Describe(exception));
            }
        }
    }

    private bool IsDue()
    {
        if (_behind is null)
        {
            using var session = _database.Connect();
            ReadBacklog(session);
        }

        var isDue = _behind!.Value.Bytes + _duty.SeenBytes - _behind.Value.Seen >= _options.SnapshotIntervalBytes(_replica.Store.SizeBytes);
        _dueSince = isDue ? _dueSince ?? BootClock.Instance.GetTimestamp() : null;
        return isDue;
    }

    private bool IsLeftToOthers() =>
        (_duty.IsFollowed && BootClock.Instance.GetElapsedTime(_dueSince!.Value) < LeaderTimeout) || IsCorrupt(_replica, _duty.MemberId);

    /// <summary>Writes a snapshot if one is due, and reclaims space; returns false if another member is doing so.</summary>
    private bool TryMaintain(bool writesSnapshot)
    {
        using var session = _database.Connect();
        using var writer = SnapshotWriter.TryAcquire(session, _database, _duty.MemberId, _stopping.Token);
        if (writer is null)
        {
            return false;
        }

        ReadBacklog(session);
        if (writesSnapshot && IsDue())
        {
            _hasObsoleteSegments = true;
            Make(session, writer);
            ReadBacklog(session);
        }

        _hasObsoleteSegments = _hasObsoleteSegments && !writer.Reclaim();
        return true;
    }

    private void ReadBacklog(PostgresSession session)
    {
        var seen = _duty.SeenBytes;
        _behind = (PostgresSnapshots.BytesSinceNewest(session, _database, _stopping.Token), seen);
    }

    private void Make(PostgresSession session, SnapshotWriter writer)
    {
        using var snapshot = _replica.Store.Snapshot();
        if (!(PostgresSnapshots.Newest(session, _database)?.Index >= ReplicaCopy.StateOf(snapshot).AppliedIndex))
        {
            Write(snapshot, writer, _logger);
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1, LogLevel.Information, "Wrote a base snapshot at record {Index}, {Bytes} bytes.")]
        public static partial void Made(ILogger logger, long index, long bytes);

        [LoggerMessage(2, LogLevel.Warning, "Writing a base snapshot failed and will be retried; the log in the database grows until then: {Reason}")]
        public static partial void Failed(ILogger logger, string reason);
    }
}
