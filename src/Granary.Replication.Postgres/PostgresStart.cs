using Granary.Replication.Engines;
using Granary.Replication.Roles;
using Granary.Storage.Copies;
using Granary.Storage.Stores;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Postgres;

/// <summary>A process's start-up work before it follows the log: creating the tables and seeding its replica.</summary>
public static partial class PostgresStart
{
    private static readonly TimeSpan ProgressInterval = TimeSpan.FromSeconds(5);

    /// <summary>Waits until the database is reachable, and creates any missing tables.</summary>
    /// <exception cref="EngineFailedException">The database cannot be used.</exception>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    public static PostgresDatabase Open(PostgresOptions options, ILogger logger, CancellationToken cancellationToken)
    {
        var database = new PostgresDatabase(options);
        try
        {
            return database.WhenReachable(
                session =>
                {
                    PostgresSchema.Ensure(session, database, options.HoldsUpgrade);
                    return database;
                },
                logger,
                cancellationToken);
        }
        catch
        {
            database.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Seeds a new store, or one that must start from scratch, from the newest base snapshot. A restored or imported store instead becomes the origin of a new
    /// log.
    /// </summary>
    /// <param name="database">The database that holds the snapshot. Without a snapshot, the store starts empty.</param>
    /// <param name="store">The store. Its content is replaced if it starts from scratch.</param>
    /// <param name="fromScratch">Whether <see cref="CatchUp"/> has reported that the log does not continue from the store's last record.</param>
    /// <param name="logger">Logs the progress.</param>
    /// <param name="cancellationToken">A token that cancels the operation.</param>
    /// <exception cref="EngineFailedException">The snapshot cannot be used, or the store does not belong to this log.</exception>
    public static void Seed(PostgresDatabase database, IStore store, bool fromScratch, ILogger logger, CancellationToken cancellationToken) => database.WhenReachable(
        session =>
        {
            var state = ReplicaCopy.StateOf(store);
            if (LogOrigin.Is(state) && !fromScratch)
            {
                LogOrigin.Begin(session, database, store, state!, logger, cancellationToken);
            }
            else if (fromScratch || state is null or { AppliedIndex: 0 })
            {
                Fill(session, database, store, PostgresSnapshots.Newest(session, database), logger);
            }

            return true;
        },
        logger,
        cancellationToken);

    /// <summary>Applies all records that may be published now.</summary>
    /// <exception cref="ReplicaTooOldException">The replica must be seeded again.</exception>
    /// <exception cref="EngineFailedException">The replica does not belong to this log.</exception>
    public static void CatchUp(PostgresDatabase database, Follower follower, ILogger logger, CancellationToken cancellationToken) => database.WhenReachable(
        session =>
        {
            var row = LeadershipRow.Read(session, database);
            Read(session, database, follower, after => after > row.LastIndex ? row.LastIndex : Math.Max(row.LastPublishable, after));
            return true;
        },
        logger,
        cancellationToken);

    /// <summary>Applies the log's records up to an index that is computed from the last applied one.</summary>
    internal static void Read(PostgresSession session, PostgresDatabase database, Follower follower, Func<long, long> through) => follower.Read(
        (after, leaderId, replay) => PostgresLogReader.Replay(session, database, after, leaderId, through(after), replay));

    private static void Fill(PostgresSession session, PostgresDatabase database, IStore store, PostgresSnapshots.Snapshot? snapshot, ILogger logger)
    {
        if (snapshot is null)
        {
            ReplicaCopy.Fill(store, []);
            return;
        }

        Log.Fills(logger, database.Location, snapshot.Index, snapshot.Chunks);
        var start = BootClock.Instance.GetTimestamp();
        var told = start;
        ReplicaCopy.Discard(store);
        ReplicaCopy.Fill(store, PostgresSnapshots.Chunks(session, database, snapshot).Select((chunk, i) =>
        {
            if (BootClock.Instance.GetElapsedTime(told) > ProgressInterval)
            {
                told = BootClock.Instance.GetTimestamp();
                Log.IsFilling(logger, i, snapshot.Chunks);
            }

            return chunk;
        }));
        Log.Filled(logger, BootClock.Instance.GetElapsedTime(start));
    }

    private static partial class Log
    {
        [LoggerMessage(40, LogLevel.Information, "Loading the base snapshot at record {Index} from {Place}, {Chunks} chunks.")]
        public static partial void Fills(ILogger logger, string place, long index, long chunks);

        [LoggerMessage(41, LogLevel.Information, "Loaded {Done} of {Chunks} chunks.")]
        public static partial void IsFilling(ILogger logger, long done, long chunks);

        [LoggerMessage(42, LogLevel.Information, "Loaded the base snapshot in {Elapsed}.")]
        public static partial void Filled(ILogger logger, TimeSpan elapsed);
    }
}
