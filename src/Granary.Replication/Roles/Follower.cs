using System.Diagnostics;
using Granary.Log;
using Granary.Replication.Commits;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Stores;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Roles;

/// <summary>
/// Feeds a follower's replica: applies each record once, in order, from whichever source delivers it first, and notifies callers that wait
/// for it. No records are accepted while the process is the leader.
/// </summary>
/// <param name="replica">This process's replica.</param>
/// <param name="logger">Logs when the disk is full.</param>
/// <param name="stopping">Cancels the wait for disk space.</param>
public sealed partial class Follower(Replica replica, ILogger logger, CancellationToken stopping)
{
    private static readonly TimeSpan FullStoreRetryInterval = TimeSpan.FromMilliseconds(100);

    private readonly Lock _gate = new();
    private readonly Lock _waiting = new();
    private readonly List<(Func<ReplicaState, bool> IsReached, TaskCompletionSource Reached)> _waiters = [];
    private RecordReplay? _replay;
    private long _takenBytes;

    // The time spent on the records since the last publication. It excludes the waits for their source.
    private TimeSpan _applyTime;
    private volatile bool _waitsForSpace;
    private bool _hasLoggedFull;

    /// <summary>The index of the last visible record.</summary>
    public long AppliedIndex => replica.State.AppliedIndex;

    /// <summary>The total size of the records applied so far.</summary>
    public long TakenBytes => Interlocked.Read(ref _takenBytes);

    /// <summary>Receives the time that it took to apply and publish each group of records.</summary>
    internal Action<TimeSpan>? OnApplied { get; init; }

    /// <summary>Starts accepting the records after those that the replica has.</summary>
    public void Begin()
    {
        lock (_gate)
        {
            _waitsForSpace = true;
            _hasLoggedFull = false;
            _replay = new RecordReplay(replica, WaitForSpace);
        }
    }

    /// <summary>Makes a full disk an error until the next <see cref="Begin"/>.</summary>
    public void StopWaitingForSpace() => _waitsForSpace = false;

    /// <summary>Stops accepting records: the process has the whole log and is about to become the leader.</summary>
    public void End()
    {
        lock (_gate)
        {
            _replay = null;
        }
    }

    /// <summary>Applies consecutive records from a leader, starting at the given index. Records that are already applied are skipped.</summary>
    /// <returns>Whether the records continue the replica's log. The leader is known to share the replica's history only if it also wrote the
    /// replica's last record.</returns>
    public bool Take(ulong leaderId, long first, IReadOnlyList<byte[]> records)
    {
        lock (_gate)
        {
            if (_replay is null || _replay.LeaderId != leaderId || first > _replay.AppliedIndex + 1)
            {
                return false;
            }

            for (var i = (int)Math.Min(_replay.AppliedIndex + 1 - first, records.Count); i < records.Count; i++)
            {
                Apply(_replay, first + i, records[i]);
            }

            Publish(_replay);
        }

        NotifyWaiters();
        return true;
    }

    /// <summary>
    /// Applies the records that a reader supplies. The reader is passed the index and leader ID of the last applied record.
    /// </summary>
    public void Read(Action<long, ulong, ReplayRecord> read)
    {
        lock (_gate)
        {
            if (_replay is null)
            {
                return;
            }

            try
            {
                read(_replay.AppliedIndex, _replay.LeaderId, (index, record) => Apply(_replay, index, record));
            }
            finally
            {
                Publish(_replay);
            }
        }

        NotifyWaiters();
    }

    /// <inheritdoc cref="Replica.Replace"/>
    public void Replace(Action<IStore> fill)
    {
        lock (_gate)
        {
            replica.Replace(fill, WaitForSpace);
            _replay = new RecordReplay(replica, WaitForSpace);
        }

        NotifyWaiters();
    }

    /// <summary>Runs one cleanup step for bulk deletions. Returns false if there is nothing to clean up, or no disk space for it.</summary>
    public bool CleanUp()
    {
        lock (_gate)
        {
            if (_replay is null || !replica.CanCleanUpBulkDeletion)
            {
                return false;
            }

            replica.CleanUpBulkDeletion();
            replica.Publish(WaitForSpace);
            return true;
        }
    }

    /// <summary>Waits until the visible state satisfies the condition.</summary>
    public Task Reached(Func<ReplicaState, bool> isReached, CancellationToken cancellationToken) =>
        isReached(replica.State) ? Task.CompletedTask : WaitFor(isReached, cancellationToken);

    private async Task WaitFor(Func<ReplicaState, bool> isReached, CancellationToken cancellationToken)
    {
        var waiter = (IsReached: isReached, Reached: new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously));
        lock (_waiting)
        {
            if (isReached(replica.State))
            {
                return;
            }

            _waiters.Add(waiter);
        }

        try
        {
            await waiter.Reached.Task.WaitAsync(cancellationToken);
        }
        catch (OperationCanceledException)
        {
            lock (_waiting)
            {
                _waiters.Remove(waiter);
            }

            throw;
        }
    }

    private void Apply(RecordReplay replay, long index, ReadOnlySpan<byte> record)
    {
        var start = Stopwatch.GetTimestamp();
        replay.Apply(index, record);
        _applyTime += Stopwatch.GetElapsedTime(start);
        Interlocked.Add(ref _takenBytes, record.Length);
    }

    private void Publish(RecordReplay replay)
    {
        var start = Stopwatch.GetTimestamp();
        replay.Publish();
        if (_applyTime > TimeSpan.Zero)
        {
            OnApplied?.Invoke(_applyTime + Stopwatch.GetElapsedTime(start));
            _applyTime = TimeSpan.Zero;
        }
    }

    private bool WaitForSpace(StoreFullException full)
    {
        if (_waitsForSpace && !_hasLoggedFull)
        {
            _hasLoggedFull = true;
            Log.Full(logger, full.Message);
        }

        return _waitsForSpace && !stopping.WaitHandle.WaitOne(FullStoreRetryInterval);
    }

    private void NotifyWaiters()
    {
        lock (_waiting)
        {
            var state = replica.State;
            _waiters.RemoveAll(waiter => waiter.Reached.Task.IsCompleted || (waiter.IsReached(state) && waiter.Reached.TrySetResult()));
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1, LogLevel.Error, "This follower cannot apply log records and will lag until disk space is freed: {Reason}")]
        public static partial void Full(ILogger logger, string reason);
    }
}
