using Granary.Mvcc;
using Granary.Replication.Engines;
using Granary.Storage.Copies;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Stores;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Postgres;

/// <summary>
/// The initial state of a log that does not start from an empty store. The result of a restore or an import becomes the base snapshot before
/// the first record. It has a random ID in place of a leader ID, which identifies its copies.
/// </summary>
internal static partial class LogOrigin
{
    private const int WaitsPerMessage = 20;

    private static readonly TimeSpan WaitInterval = TimeSpan.FromMilliseconds(500);

    /// <summary>Whether a store has applied no record but is not empty.</summary>
    public static bool Is(ReplicaState? state) => state is { AppliedIndex: 0 } && !ReferenceEquals(state, ReplicaState.Initial);

    /// <summary>The ID of the log's origin; 0 if the log starts from an empty store.</summary>
    public static ulong Find(PostgresSession session, PostgresDatabase database) => (ulong)session.Sql($"SELECT origin FROM {database.Leadership}").Scalar<long>();

    /// <summary>Checks that a replica without any record matches the log's origin.</summary>
    /// <param name="session">The session.</param>
    /// <param name="database">The database that holds the log.</param>
    /// <param name="id">The replica's origin ID; 0 for an empty replica.</param>
    /// <exception cref="ReplicaTooOldException">The replica is empty, but the log does not start from an empty store.</exception>
    /// <exception cref="EngineFailedException">The replica is not empty, and is not the log's origin.</exception>
    public static void Check(PostgresSession session, PostgresDatabase database, ulong id)
    {
        if (Find(session, database) is var origin && origin != id)
        {
            throw id == 0
                ? new ReplicaTooOldException(
                    $"The log in {database.Location} starts from restored or imported data, which this replica does not contain.")
                : new EngineFailedException(
                    $"the log in {database.Location} does not start from this replica's initial data: the database has lost that data, " +
                    "or is a different database");
        }
    }

    /// <summary>Makes a store the log's origin, unless it already is.</summary>
    /// <exception cref="EngineFailedException">The log has already started from another state.</exception>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    public static void Begin(PostgresSession session, PostgresDatabase database, IStore store, ReplicaState state, ILogger logger, CancellationToken cancellationToken)
    {
        if (state.LeaderId != 0 && Find(session, database) == state.LeaderId)
        {
            return;
        }

        // The ID is stored locally before the upload, so that an interrupted process recognizes its own origin and its own lease.
        var id = state.LeaderId != 0 ? state.LeaderId : RandomId.New();
        for (var waits = 0; ; waits++)
        {
            ThrowIfBegun(LeadershipRow.Read(session, database).Term > 0 || Find(session, database) != 0);
            ReplicaCopy.SetLeader(store, id);
            using var writer = SnapshotWriter.TryAcquire(session, database, id, cancellationToken);
            if (writer is not null)
            {
                Log.Begins(logger, database.Location, state.Revision);
                using var snapshot = store.Snapshot();
                ThrowIfBegun(!writer.StoreOrigin(id, ReplicaCopy.Chunks(snapshot)));
                return;
            }

            if (waits % WaitsPerMessage == 0)
            {
                Log.Waits(logger, database.Location);
            }

            cancellationToken.WaitHandle.WaitOne(WaitInterval);
            cancellationToken.ThrowIfCancellationRequested();
        }

        void ThrowIfBegun(bool hasBegun)
        {
            if (hasBegun)
            {
                throw new EngineFailedException(
                    $"this data directory contains restored or imported data, " +
                    $"but the log in {database.Location} was started without it: use a new --postgres-schema " +
                    "and start this member before the others. To use the data in the database instead, start with an empty data directory");
            }
        }
    }

    private static partial class Log
    {
        [LoggerMessage(44, LogLevel.Information, "Waiting for another process that is initializing the log in {Place}, or was interrupted while doing so.")]
        public static partial void Waits(ILogger logger, string place);

        [LoggerMessage(43, LogLevel.Information, "Initialized the log in {Place} from this data directory, at revision {Revision}.")]
        public static partial void Begins(ILogger logger, string place, long revision);
    }
}
