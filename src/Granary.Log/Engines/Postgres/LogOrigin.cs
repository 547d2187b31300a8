using Granary.Mvcc;
using Granary.Storage.Replicas;
using Granary.Storage.Snapshots;
using Granary.Storage.Stores;
using Microsoft.Extensions.Logging;

namespace Granary.Log.Engines.Postgres;

/// <summary>
/// What a log begins with, where that is not an empty store: what a restore or an import has made is the base snapshot before its first record.
/// It has an id by chance in place of a leader's, by which its copies are known.
/// </summary>
internal static partial class LogOrigin
{
    private const int WaitsPerNote = 20;

    private static readonly TimeSpan WaitInterval = TimeSpan.FromMilliseconds(500);

    /// <summary>Whether a store is of no record, and not empty.</summary>
    public static bool Is(ReplicaState? state) => state is { AppliedIndex: 0 } && !ReferenceEquals(state, ReplicaState.Initial);

    /// <summary>The id of what the log begins with; 0 for an empty store.</summary>
    public static ulong Find(PostgresSession session, PostgresDatabase database) => (ulong)session.Sql($"SELECT origin FROM {database.Leadership}").Scalar<long>();

    /// <summary>Looks whether a replica that has no record yet is what the log begins with.</summary>
    /// <param name="session">To the database.</param>
    /// <param name="database">Has the tables.</param>
    /// <param name="id">The replica's; 0 of an empty one.</param>
    /// <exception cref="PostgresBehindException">The replica is empty, and the log does not begin so.</exception>
    /// <exception cref="PostgresUnusableException">The replica is not, and the log does not begin with it.</exception>
    public static void Check(PostgresSession session, PostgresDatabase database, ulong id)
    {
        if (Find(session, database) is var origin && origin != id)
        {
            throw id == 0
                ? new PostgresBehindException($"The log in {database.Place} starts from restored or imported data, which this replica does not contain.")
                : new PostgresUnusableException($"the log in {database.Place} does not start from this replica's initial data: the database has lost that data, or is a different database");
        }
    }

    /// <summary>Has the log begin with a store, unless it did already.</summary>
    /// <exception cref="PostgresUnusableException">It has begun otherwise.</exception>
    /// <exception cref="OperationCanceledException">Nobody waits any more.</exception>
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
                Log.Begins(logger, database.Place, state.Revision);
                using var snapshot = store.Snapshot();
                ThrowIfBegun(!writer.StoreOrigin(id, ReplicaCopy.Chunks(snapshot)));
                return;
            }

            if (waits % WaitsPerNote == 0)
            {
                Log.Waits(logger, database.Place);
            }

            cancellationToken.WaitHandle.WaitOne(WaitInterval);
            cancellationToken.ThrowIfCancellationRequested();
        }

        void ThrowIfBegun(bool hasBegun)
        {
            if (hasBegun)
            {
                throw new PostgresUnusableException(
                    $"this data directory contains restored or imported data, but the log in {database.Place} was started without it: use a new --postgres-schema " +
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
