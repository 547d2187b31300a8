using Granary.Log.Commits;
using Granary.Storage.Snapshots;
using Granary.Storage.Stores;
using Microsoft.Extensions.Logging;

namespace Granary.Log.Engines.Postgres;

/// <summary>What a process does with the database before it follows the log: the tables are made, and its replica is filled.</summary>
public static partial class PostgresStart
{
    private static readonly TimeSpan ProgressInterval = TimeSpan.FromSeconds(5);

    /// <summary>Makes the tables if they are not there, as soon as the database can be reached.</summary>
    /// <exception cref="PostgresUnusableException">The database cannot be used.</exception>
    /// <exception cref="OperationCanceledException">Nobody waits any more.</exception>
    public static PostgresDatabase Open(PostgresOptions options, ILogger logger, CancellationToken cancellationToken)
    {
        var database = new PostgresDatabase(options);
        try
        {
            return database.WhenReachable(
                session =>
                {
                    PostgresSchema.Ensure(session, database);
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

    /// <summary>The name that the cluster of this log has, by chance: silos of another one are not taken for its own.</summary>
    public static string ClusterName(PostgresDatabase database, ILogger logger, CancellationToken cancellationToken) => database.WhenReachable(
        session => session.Sql($"SELECT cluster FROM {database.SiloTable}").Scalar<string>(), logger, cancellationToken);

    /// <summary>Fills a store from the newest base snapshot: a new one, and one that is to begin anew. With one that was restored or imported a new log begins.</summary>
    /// <param name="database">Has the snapshot; without one the store begins empty.</param>
    /// <param name="store">What it has is replaced, where it begins anew.</param>
    /// <param name="anew"><see cref="CatchUp"/> has told that the log does not go on from where the store is.</param>
    /// <param name="logger">Is told how far it is.</param>
    /// <param name="cancellationToken">A token that cancels the operation.</param>
    /// <exception cref="PostgresUnusableException">The snapshot cannot be used, or the store is not of this log.</exception>
    public static void Seed(PostgresDatabase database, IStore store, bool anew, ILogger logger, CancellationToken cancellationToken) => database.WhenReachable(
        session =>
        {
            var state = ReplicaCopy.StateOf(store);
            if (LogOrigin.Is(state) && !anew)
            {
                LogOrigin.Begin(session, database, store, state!, logger, cancellationToken);
            }
            else if (anew || state is null or { AppliedIndex: 0 })
            {
                Fill(session, database, store, PostgresSnapshots.Newest(session, database), logger);
            }

            return true;
        },
        logger,
        cancellationToken);

    /// <summary>Applies all records that may be shown now.</summary>
    /// <exception cref="PostgresBehindException">The replica is to be seeded anew.</exception>
    /// <exception cref="PostgresUnusableException">The replica is not of this log.</exception>
    public static void CatchUp(PostgresDatabase database, Follower follower, ILogger logger, CancellationToken cancellationToken) => database.WhenReachable(
        session =>
        {
            var row = LeadershipRow.Read(session, database);
            Read(session, database, follower, after => after > row.LastIndex ? row.LastIndex : Math.Max(row.LastToShow, after));
            return true;
        },
        logger,
        cancellationToken);

    /// <summary>Applies the records of the log up to one, which is chosen by the last that is there already.</summary>
    internal static void Read(PostgresSession session, PostgresDatabase database, Follower follower, Func<long, long> through) => follower.Read(
        (after, leaderId, replay) => PostgresLogReader.Replay(session, database, after, leaderId, through(after), replay));

    private static void Fill(PostgresSession session, PostgresDatabase database, IStore store, PostgresSnapshots.Snapshot? snapshot, ILogger logger)
    {
        if (snapshot is null)
        {
            ReplicaCopy.Fill(store, []);
            return;
        }

        Log.Fills(logger, database.Place, snapshot.Index, snapshot.Chunks);
        var start = BootClock.Instance.GetTimestamp();
        var told = start;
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
