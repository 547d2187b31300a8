using Granary.Mvcc;
using Granary.Replication.Engines;
using Granary.Storage.Copies;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Microsoft.Extensions.Logging;
using Npgsql;

namespace Granary.Replication.Postgres;

/// <summary>Erases compacted history from the tables: it writes a base snapshot without it, and deletes all that is older.</summary>
/// <remarks>
/// A snapshot's last chunk shows how far its history was removed. Of several members that erase the same compaction, only the first
/// therefore writes one.
/// </remarks>
internal sealed class PostgresErasure(
    PostgresDatabase database, Replica replica, ISnapshotTrigger member, ClusterTimes times, TimeProvider time, ILogger logger)
    : ILogErasure
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(200);

    // Not the member's ID, which would take the lease from its own BaseSnapshots.
    private readonly ulong _owner = RandomId.New();

    public async Task Erase(ReplicaState state, CancellationToken cancellationToken)
    {
        // A follower that lacks a deleted record must load the snapshot, so the followers get time to read them.
        await Task.Delay(times.ElectionTimeout, time, cancellationToken);
        try
        {
            await Task.Factory.StartNew(
                () => EraseInTurn(state, cancellationToken), cancellationToken, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        }
        catch (Exception exception) when (
            exception is NpgsqlException or InvalidOperationException or EngineFailedException || PostgresErrors.IsTransient(exception))
        {
            throw new IOException($"Cannot erase the log in {database.Location}: {PostgresErrors.Describe(exception)}.", exception);
        }
    }

    private static void Pause(CancellationToken cancellationToken)
    {
        cancellationToken.WaitHandle.WaitOne(RetryInterval);
        cancellationToken.ThrowIfCancellationRequested();
    }

    private void EraseInTurn(ReplicaState state, CancellationToken cancellationToken)
    {
        using var session = database.Connect();
        using var writer = Acquire(session, cancellationToken);
        var start = time.GetTimestamp();
        long? index;
        while ((index = ProvideSnapshot(session, writer, state.CompactedRevision)) is null)
        {
            PauseOrFail(start, "this member lags behind the newest base snapshot", cancellationToken);
        }

        start = time.GetTimestamp();
        while (!writer.Erase(Math.Min(index.Value, state.AppliedIndex)))
        {
            PauseOrFail(start, "a long-running reader, such as pg_dump, keeps its tables locked", cancellationToken);
        }
    }

    private SnapshotWriter Acquire(PostgresSession session, CancellationToken cancellationToken)
    {
        SnapshotWriter? writer;
        while ((writer = SnapshotWriter.TryAcquire(session, database, _owner, cancellationToken)) is null)
        {
            Pause(cancellationToken);
        }

        return writer;
    }

    // Returns the index of the newest snapshot, which has no history up to the revision; null if this replica cannot replace it yet.
    private long? ProvideSnapshot(PostgresSession session, SnapshotWriter writer, long compactedRevision)
    {
        var newest = PostgresSnapshots.Newest(session, database);
        if (newest is not null && PostgresSnapshots.LastChunk(session, database, newest) is { } chunk
            && ReplicaCopy.CompactionOf(chunk).DoneRevision >= compactedRevision)
        {
            return newest.Index;
        }

        if (BaseSnapshots.IsCorrupt(replica, member.MemberId))
        {
            throw new InvalidOperationException("this member's replica is corrupt, so defragment another");
        }

        using var snapshot = replica.Store.Snapshot();
        var index = ReplicaCopy.StateOf(snapshot).AppliedIndex;
        if (index < newest?.Index)
        {
            return null;
        }

        BaseSnapshots.Write(snapshot, writer, logger);
        return index;
    }

    private void PauseOrFail(long start, string reason, CancellationToken cancellationToken)
    {
        if (time.GetElapsedTime(start) > times.RequestTimeout)
        {
            throw new InvalidOperationException(reason);
        }

        Pause(cancellationToken);
    }
}
